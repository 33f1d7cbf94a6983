"""Answer HTTP and UDP at each of $PORTS with $APP, that port, the path, and the header X-Added if there is one."""

import os
import signal
import socket
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

APP = os.environ["APP"]


class Handler(BaseHTTPRequestHandler):
    """One request."""

    def do_GET(self):
        """Answer; /broken with an error."""
        body = f"{APP}:{self.server.server_address[1]}{self.path} {self.headers.get('X-Added', '')}".encode()
        self.send_response(503 if self.path == "/broken" else 200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        """Stay silent."""


def answer_datagrams(port):
    with socket.socket(type=socket.SOCK_DGRAM) as link:
        link.bind(("", port))
        while True:
            link.sendto(f"{APP}:{port}/udp".encode(), link.recvfrom(100)[1])


if __name__ == "__main__":
    # The server would look up its own name.
    socket.getfqdn = str
    for number in map(int, os.environ.get("PORTS", "80").split()):
        threading.Thread(target=ThreadingHTTPServer(("", number), Handler).serve_forever, daemon=True).start()
        threading.Thread(target=answer_datagrams, args=(number,), daemon=True).start()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    signal.pause()
