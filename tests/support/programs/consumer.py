"""Use services at a steady rate, as another host does, and print a line of JSON for each use.

    consumer.py RATE SECONDS TARGET...

A target is SERVICE, for each instance that its SRV records name; or LABEL=SERVICE@HOST:PORT, for one request that
tries the addresses of HOST in turn, as curl does; or LABEL=SERVICE@HOST:PORT:first, for one request to its first
address; or LABEL=SERVICE@SRV, for one request to the first instance in DNS.
It ends after SECONDS. It runs on a host, with the standard library.
A request fails after the seconds in the variable REQUEST_SECONDS.
"""

import json
import os
import socket
import struct
import sys
import threading
import time

DNS = ("169.254.1.1", 53)
A, SRV, NXDOMAIN = 1, 33, 3
# A look-up may wait for a restart of Consul.
DNS_SECONDS = 12.0
REQUEST_SECONDS = float(os.environ["REQUEST_SECONDS"])
# A container is published when it starts, a moment before it listens.
START_SECONDS = 1.0
LOCK = threading.Lock()


def skip_name(packet, place):
    while 0 < packet[place] < 0xC0:
        place += packet[place] + 1
    return place + (2 if packet[place] else 1)


def records(service):
    """Return the addresses and the ports in the answer to an SRV query."""
    labels = b"".join(bytes([len(each)]) + each.encode() for each in (service, "service", "consul", ""))
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as link:
        link.settimeout(DNS_SECONDS)
        link.sendto(struct.pack("!6H", 1, 0x0100, 1, 0, 0, 0) + labels + struct.pack("!2H", SRV, 1), DNS)
        packet = link.recv(4096)
    _, flags, _, *counts = struct.unpack_from("!6H", packet)
    if flags & 0xF not in {0, NXDOMAIN}:
        raise OSError(f"response code {flags & 0xF}")
    place, ports, addresses = skip_name(packet, 12) + 4, [], []
    for _ in range(sum(counts)):
        place = skip_name(packet, place)
        kind, _, _, size = struct.unpack_from("!2HIH", packet, place)
        data, place = packet[place + 10 : place + 10 + size], place + 10 + size
        ports += [int.from_bytes(data[4:6], "big")] if kind == SRV else []
        addresses += [socket.inet_ntoa(data)] if kind == A else []
    return addresses, ports


def instances(service):
    """Return the addresses and ports of a service, whose instances are on one host."""
    addresses, ports = records(service)
    return [(addresses[-1] if addresses else "", port) for port in ports]


def first_instance(service):
    addresses, ports = records(service)
    if not addresses or not ports:
        raise OSError("no instance")
    return addresses[0], ports[0]


def get(name, port, service, *, is_first_only=False):
    """Return who answers, or the status if that is not 200. Each address gets its share of the time."""
    end, failure = time.monotonic() + REQUEST_SECONDS, OSError("no address")
    # getaddrinfo and gethostbyname sort the addresses, so that the first one could always be that of the same host.
    name = socket.gethostbyname_ex(name)[2][0] if is_first_only else name
    found = socket.getaddrinfo(name, port, socket.AF_INET, socket.SOCK_STREAM)
    for number, (*_, address) in enumerate(found):
        try:
            link = socket.create_connection(address, max(end - time.monotonic(), 0.001) / (len(found) - number))
        except OSError as error:
            failure = error
            continue
        with link:
            link.settimeout(max(end - time.monotonic(), 0.001))
            link.sendall(f"GET / HTTP/1.0\r\nHost: {service}.example\r\n\r\n".encode())
            head, _, body = link.makefile("rb").read().decode().partition("\r\n\r\n")
        if time.monotonic() > end:
            raise TimeoutError
        if head.split()[1:2] != ["200"]:
            raise OSError(head.partition("\r")[0] or "no answer")
        return body.strip()
    raise failure


def who_serves(address, port, service):
    end = time.monotonic() + START_SECONDS
    while True:
        try:
            return get(address, port, service)
        except OSError:
            if time.monotonic() > end:
                return ""
            time.sleep(0.1)


def use(target, at):
    label, _, rest = target.partition("=")
    service, _, place = rest.partition("@")
    line = {"at": at, "target": label, "answers": [], "error": ""}
    try:
        if place == "SRV":
            line["answers"] = [get(*first_instance(service), service)]
        elif place:
            name, port, *first = place.split(":")
            line["answers"] = [get(name, int(port), service, is_first_only=bool(first))]
        else:
            line["answers"] = [who_serves(*each, label) for each in instances(label)]
    except OSError as error:
        line["error"] = repr(error)
    line["seconds"] = round(time.monotonic() - at, 3)
    with LOCK:
        sys.stdout.write(json.dumps(line) + "\n")


def main(rate, seconds, *targets):
    begin = time.monotonic()
    for number in range(int(float(rate) * float(seconds))):
        time.sleep(max(begin + number / float(rate) - time.monotonic(), 0))
        for target in targets:
            threading.Thread(target=use, args=(target, time.monotonic()), daemon=True).start()


if __name__ == "__main__":
    main(*sys.argv[1:])
