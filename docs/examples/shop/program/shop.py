"""A very small shop: `shop.py web` takes orders, `shop.py worker` ships them, `shop.py migrate` updates the schema."""

import hmac
import os
import re
import sys
import time
from contextlib import closing, contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import psycopg2


@contextmanager
def transaction():
    """Connect as the variables PGHOST, PGUSER and PGPASSWORD say, and commit at the end of the block."""
    with closing(psycopg2.connect(connect_timeout=5)) as connection, connection, connection.cursor() as cursor:
        yield cursor


def migrate():
    """Apply the files in migrations/ that the database does not have yet: all of them, or none."""
    with transaction() as cursor:
        # Every host runs this job. The lock makes them take turns.
        cursor.execute("SELECT pg_advisory_xact_lock(1)")
        # Requests queue behind a migration that waits for a table, so it gives up soon.
        cursor.execute("SET LOCAL lock_timeout = '2s'")
        cursor.execute("CREATE TABLE IF NOT EXISTS migrations (name text PRIMARY KEY)")
        for file in sorted(Path(__file__).with_name("migrations").glob("*.sql")):
            cursor.execute("INSERT INTO migrations VALUES (%s) ON CONFLICT DO NOTHING", [file.name])
            if cursor.rowcount:
                print("applying", file.name)
                cursor.execute(file.read_text())


class Handler(BaseHTTPRequestHandler):
    """The shop's HTTP interface."""

    def do_POST(self):
        """Store the body as an order, and answer with its number."""
        item = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        self.query("INSERT INTO orders (item) VALUES (%s) RETURNING id", item)

    def do_GET(self):
        """Answer /orders/NUMBER with the item, and /report with the number of shipped orders."""
        token = f"Bearer {os.environ['REPORT_TOKEN']}"
        if order := re.fullmatch(r"/orders/(\d+)", self.path):
            self.query("SELECT item FROM orders WHERE id = %s", int(order[1]))
        elif self.path != "/report":
            self.answer(404, "not found")
        elif hmac.compare_digest(self.headers.get("Authorization", "").encode(), token.encode()):
            self.query("SELECT count(*) FROM orders WHERE shipped")
        else:
            self.answer(403, "wrong token")

    def query(self, statement, *values):
        """Answer with the statement's result, but only after the commit."""
        try:
            with transaction() as cursor:
                cursor.execute(statement, values)
                row = cursor.fetchone()
        except psycopg2.Error as error:
            self.log_error("%s", error)
            self.answer(503, "the database is not available")
        else:
            self.answer(*((200, row[0]) if row else (404, "not found")))

    def answer(self, status, text):
        """Send a line of text."""
        self.send_response(status)
        self.end_headers()
        self.wfile.write(f"{text}\n".encode())


def web():
    """Serve at port 8000."""
    ThreadingHTTPServer(("", 8000), Handler).serve_forever()


def worker():
    """Ship the new orders every second, and outlast an outage of the database."""
    while True:
        try:
            with transaction() as cursor:
                cursor.execute(
                    "UPDATE orders SET shipped = true"
                    " WHERE id IN (SELECT id FROM orders WHERE NOT shipped FOR UPDATE SKIP LOCKED)"
                )
        except psycopg2.Error as error:
            print(error)
        time.sleep(1)


if __name__ == "__main__":
    try:
        {"migrate": migrate, "web": web, "worker": worker}[sys.argv[1]]()
    except psycopg2.Error as error:
        sys.exit(str(error).strip())
