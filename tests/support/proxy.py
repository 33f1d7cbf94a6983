"""An HTTP proxy that leads to one server, whichever host a request names."""

import base64
import contextlib
import select
import socket
import socketserver
import threading
import urllib.parse

REFUSAL = b'HTTP/1.1 407 Login\r\nProxy-Authenticate: Basic realm="test"\r\nConnection: close\r\n\r\n'
IDLE_SECONDS = 10


class Handler(socketserver.StreamRequestHandler):
    """Forwards one request, or opens a tunnel."""

    rbufsize = 0

    def handle(self):
        """Read the head of the request, and pass on all that follows."""
        head = []
        while line := self.rfile.readline().strip():
            head.append(line.decode())
        if not head:
            return
        method, target, _ = head[0].split()
        login = base64.b64encode(self.server.login.encode()).decode()
        if login and f"Proxy-Authorization: Basic {login}" not in head:
            self.wfile.write(REFUSAL)
            return
        self.server.requests.append(f"{method} {target}")
        address, plain, secure = self.server.origin
        with socket.create_connection((address, secure if method == "CONNECT" else plain)) as origin:
            if method == "CONNECT":
                self.wfile.write(b"HTTP/1.1 200 Connected\r\n\r\n")
            else:
                lines = [f"{method} {urllib.parse.urlsplit(target).path} HTTP/1.0", *head[1:], "", ""]
                origin.sendall("\r\n".join(lines).encode())
            with contextlib.suppress(ConnectionError):
                relay(self.connection, origin)


def relay(one, other):
    while ready := select.select([one, other], [], [], IDLE_SECONDS)[0]:
        data = ready[0].recv(1 << 16)
        if not data:
            return
        (other if ready[0] is one else one).sendall(data)


class Proxy(socketserver.ThreadingTCPServer):
    """``origin`` is the server's address with its two ports. With a ``login``, other requests are refused."""

    daemon_threads = True

    def __init__(self, origin):
        super().__init__((origin[0], 0), Handler)
        self.origin = origin
        self.login = ""
        self.requests = []
        self.address = "{}:{}".format(*self.server_address)


@contextlib.contextmanager
def proxy_to(address, plain=80, secure=443):
    """Give a running proxy at the server's address."""
    with Proxy((address, plain, secure)) as proxy:
        threading.Thread(target=proxy.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield proxy
        finally:
            proxy.shutdown()
