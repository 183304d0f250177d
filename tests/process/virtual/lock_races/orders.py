"""A threaded service that charges each order once. If it is racy, it checks and acts under two locks."""

import json
import os
import sys
import threading  # noqa: TID251 - the program is a test of races between threads
from contextlib import nullcontext
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

LOCK = threading.Lock()
OUTER = nullcontext() if sys.argv[1] == "racy" else threading.Lock()
JOURNAL = os.open(f"{sys.argv[2]}/charges", os.O_RDWR | os.O_APPEND | os.O_CREAT | os.O_SYNC)
os.fsync(os.open(sys.argv[2], os.O_RDONLY))
CHARGES = os.read(JOURNAL, 1 << 20).decode().split()


def is_charged(order):
    with LOCK:
        return order in CHARGES


def charge(order):
    with LOCK:
        os.write(JOURNAL, f"{order}\n".encode())
        CHARGES.append(order)


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        order = self.path.removeprefix("/")
        with OUTER:
            if not is_charged(order):
                charge(order)
        self.respond(None)

    def do_GET(self):
        self.respond(CHARGES)

    def respond(self, value):
        body = json.dumps(value).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


ThreadingHTTPServer.request_queue_size = 64
ThreadingHTTPServer((sys.argv[3], int(os.environ["PORT"])), Handler).serve_forever()
