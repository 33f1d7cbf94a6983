"""Runs on a host: the web server behind all registered services. It answers with the address that was called."""

from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Handler(BaseHTTPRequestHandler):
    """Serves one metric at /metrics."""

    def do_GET(self):
        """Answer a request."""
        text = "answer 42" if self.path == "/metrics" else self.connection.getsockname()[0]
        self.send_response(200)
        self.send_header("Content-Type", "text/plain")
        self.end_headers()
        self.wfile.write(f"{text}\n".encode())


if __name__ == "__main__":
    ThreadingHTTPServer(("", 8080), Handler).serve_forever()
