"""A shop whose addresses are in its code. It must run only in virtual time."""

import json
import smtplib
import socket
import sys
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import Request, urlopen


def charge(body):
    headers = {"Idempotency-Key": body.decode()}
    for _ in range(5):
        with suppress(HTTPError):
            urlopen(Request("https://pay.example/charges", body, headers)).close()
            break
    with smtplib.SMTP("localhost", 2000) as mail:
        mail.sendmail(
            "a@shop.example", "b@shop.example", f"Subject: Order {json.loads(body)['id']}"
        )


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if sys.argv[1] == "billing":
            charge(body)
        elif self.path != "/login":
            assert self.headers["Cookie"] == f"token={Path('/run/secrets/token').read_text()}"
            urlopen("http://order-billing:8000/", body).close()
        self.send_response(200)
        self.send_header("Set-Cookie", f"token={body.decode()}" * (self.path == "/login"))
        self.end_headers()


if __name__ == "__main__":
    with Path("data/rows").open("a+") as rows:
        rows.write(f" {sys.argv[1]}")
    Path("fixed_shop.py").chmod(0o755)
    if sys.argv[1] == "migrate":
        Path("compose.yaml").rename("moved")
    else:
        assert not Path("compose.yaml").exists()
        assert Path("data/rows").read_text().startswith("mine migrate billing")
        for address in ("search", 9200), ("mail", 8000):
            with suppress(OSError):
                socket.create_connection(address)
                sys.exit(f"{address} answered")
        HTTPServer(("", 8000), Handler).serve_forever()
