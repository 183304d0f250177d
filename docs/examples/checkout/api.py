# ruff: noqa: D103, ANN001, ANN201, D100, D101, D102, INP001, S310 - the API of docs/applications/stacks.md
import os
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.request import Request, urlopen


def charge(order):
    headers = {"Content-Type": "application/json"}
    request = Request(f"{os.environ['PAYMENTS_URL']}/charges", order, headers)
    try:
        urlopen(request, timeout=2).close()
    except OSError:
        return False
    return True


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        order = self.rfile.read(int(self.headers["Content-Length"]))
        is_paid = charge(order) or charge(order)  # the bug: a retry without an idempotency key
        self.send_response(204 if is_paid else 502)
        self.end_headers()


ThreadingHTTPServer((sys.argv[1], int(sys.argv[2])), Handler).serve_forever()
