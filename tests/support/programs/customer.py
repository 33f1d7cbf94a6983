"""Place orders in the example's shop and read them back, by name and without retries; print a line of JSON for each.

    customer.py RATE SECONDS

It runs on a host, with the standard library. A request fails after the seconds in the variable REQUEST_SECONDS.
"""

import http.client
import json
import os
import random
import socket
import sys
import threading
import time
import uuid

LOCK = threading.Lock()
ACKNOWLEDGED = [("1", "teapot")]


def request(method, path, body=None):
    """Return the answer of one instance; with a name, http.client would try the other instances too."""
    address = socket.gethostbyname_ex("shop.service.consul")[2][0]
    connection = http.client.HTTPConnection(address, 8000, timeout=float(os.environ["REQUEST_SECONDS"]))
    try:
        connection.request(method, path, body)
        response = connection.getresponse()
        text = response.read().decode().strip()
    except (OSError, http.client.HTTPException) as error:
        raise OSError(f"{address}: {error!r}") from error
    finally:
        connection.close()
    if response.status != 200 or not text:
        raise OSError(f"{address}: {response.status} {text}")
    return text


def write():
    item = uuid.uuid4().hex
    order = (request("POST", "/orders", item), item)
    ACKNOWLEDGED.append(order)
    return order


def read():
    number, item = random.choice(ACKNOWLEDGED[-20:])  # noqa: S311 - no secret
    if (found := request("GET", f"/orders/{number}")) != item:
        raise OSError(f"order {number} is {found}, not {item}")


def use(action):
    line = {"at": time.monotonic(), "kind": action.__name__, "order": None, "error": ""}
    try:
        line["order"] = action()
    except OSError as error:
        line["error"] = str(error)
    line["end"] = time.monotonic()
    with LOCK:
        sys.stdout.write(json.dumps(line) + "\n")


def main(rate, seconds):
    begin = time.monotonic()
    for number in range(int(float(rate) * float(seconds))):
        time.sleep(max(begin + number / float(rate) - time.monotonic(), 0))
        for action in (write, read):
            threading.Thread(target=use, args=(action,), daemon=True).start()


if __name__ == "__main__":
    main(*sys.argv[1:])
