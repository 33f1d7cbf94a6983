"""Resolve names at once: `look_up.py MUSL_PROGRAM CLIENT=NAME...` prints each result and its seconds as JSON.

A result is an address, "denied" or "failed". With RES_OPTIONS=use-vc, glibc and c-ares ask by TCP. It runs on a test
host, so it uses the standard library and Debian's binding of c-ares alone.
"""

from __future__ import annotations

import json
import os
import queue
import re
import socket
import subprocess
import sys
import threading
import time

DENIED, FAILED = "denied", "failed"
# glibc needs up to 14 s for one round of three servers.
LONGEST = 20
ADDRESS = r"^[^;].*\s(\d+\.\d+\.\d+\.\d+)$"


def ask_glibc(name: str) -> str:
    try:
        return socket.getaddrinfo(name, None, socket.AF_INET)[0][4][0]
    except socket.gaierror as error:
        return FAILED if error.errno == socket.EAI_AGAIN else DENIED


def ask_cares(names: str) -> str:
    """Ask for several names with commas in turn, and return the result of the last one."""
    import pycares  # noqa: PLC0415 - the quick tests run without it

    results = queue.SimpleQueue()
    flags = pycares.ARES_FLAG_USEVC if "use-vc" in os.environ.get("RES_OPTIONS", "") else 0
    # ARES_FLAG_EDNS, without which c-ares sends no cookie
    channel = pycares.Channel(flags=flags | 1 << 8)
    for name in names.split(","):
        channel.search(name, pycares.QUERY_TYPE_A, lambda *result: results.put(result))
        while results.empty():
            time.sleep(0.01)
            for handle in {each for handles in channel.getsock() for each in handles}:
                channel.process_fd(handle, handle)
        records, error = results.get()
    return records[0].host if records else DENIED if error == pycares.errno.ARES_ENOTFOUND else FAILED


def run(denial: str, *argv: str) -> str:
    text = subprocess.run(argv, check=False, capture_output=True, text=True, timeout=LONGEST).stdout
    found = re.search(ADDRESS, text, re.MULTILINE)
    return found[1] if found else DENIED if denial in text else FAILED


CLIENTS = {
    "glibc": ask_glibc,
    "c-ares": ask_cares,
    "musl": lambda name: run("Name does not resolve", sys.argv[1], name),
    # c-ares before 1.33 sends none.
    "cookies": lambda name: run("NXDOMAIN", "dig", "+cookie", "+nofail", "+noall", "+comments", "+answer", name),
}


def main() -> None:
    results = dict.fromkeys(sys.argv[2:], (FAILED, LONGEST))

    def resolve(word: str) -> None:
        client, name = word.split("=")
        begin = time.monotonic()
        results[word] = (CLIENTS[client](name), round(time.monotonic() - begin, 2))

    threads = [threading.Thread(target=resolve, args=(word,), daemon=True) for word in results]
    end = time.monotonic() + LONGEST - 1
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(end - time.monotonic())
    print(json.dumps(results), flush=True)
    # An exception in a thread is a fault of the test, and leaves its first result.
    os._exit(any(not each.is_alive() and result[1] == LONGEST for each, result in zip(threads, results.values())))


if __name__ == "__main__":
    main()
