"""Install a deb, and kill dpkg when it has done something to so many files of the application `shop`.

Usage: kill_dpkg.py DEB unpacked|placed|cleaned COUNT
"""

import ctypes
import os
import struct
import subprocess
import sys

TOP = "/usr/share/consul-docker-host/applications"
# From inotify(7): IN_CLOSE_WRITE, IN_MOVED_TO and IN_DELETE.
EVENTS = {"unpacked": 0x8, "placed": 0x80, "cleaned": 0x200}
HEADER = struct.Struct("iIII")


def main(package, event, count):
    libc = ctypes.CDLL(None)
    watch = libc.inotify_init()
    for directory in (TOP, f"{TOP}/shop", f"{TOP}/shop/www"):
        assert libc.inotify_add_watch(watch, directory.encode(), EVENTS[event]) > 0
    # On one processor and with the higher priority, this process runs soon after each event.
    os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})
    dpkg = subprocess.Popen(["nice", "dpkg", "--install", package])
    while count > 0:
        events = os.read(watch, 1 << 16)
        while events:
            events = events[HEADER.size + HEADER.unpack_from(events)[3] :]
            count -= 1
    dpkg.kill()
    print("dpkg ended with", dpkg.wait())


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], int(sys.argv[3]))
