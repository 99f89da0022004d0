"""A stand-in for a payment provider. It declines orders whose names begin with `bad`.

`POST /charges` makes one charge per `Idempotency-Key`, and `GET /charges` lists the paid orders.
"""

import json
import sqlite3
import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any


@contextmanager
def payment_server(file: Path) -> Iterator[str]:
    """Serve on loopback, and yield the URL. The keys are kept in a file: none may be forgotten."""

    def execute(statement: str, *values: object) -> list[Any]:
        with closing(sqlite3.connect(file, timeout=30, isolation_level=None)) as database:
            return [row[0] for row in database.execute(statement, values)]

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            order = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["order"]
            key, paid = self.headers["Idempotency-Key"], not order.startswith("bad")
            execute("INSERT OR IGNORE INTO charges VALUES (?, ?, ?)", key, order, paid)
            (paid,) = execute("SELECT paid FROM charges WHERE key = ?", key)
            self.answer(200 if paid else 402, order)

        def do_GET(self) -> None:
            self.answer(200, execute("SELECT name FROM charges WHERE paid"))

        def answer(self, status: int, body: object) -> None:
            self.send_response_only(status)
            self.end_headers()
            self.wfile.write(json.dumps(body).encode())

    execute("CREATE TABLE IF NOT EXISTS charges (key TEXT PRIMARY KEY, name TEXT, paid BOOLEAN)")
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
