"""A durable queue over HTTP, and a worker whose requests for a job wait until there is one."""

import json
import os
import socket
import sys
import threading  # noqa: TID251 - it stands for a program of a user
import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path


def serve(port, data, flaw):
    log, changed = Path(data, "log"), threading.Condition()

    def listed(kind):
        lines = log.read_text().splitlines() if log.exists() else []
        return [int(line.split()[1]) for line in lines if line.startswith(kind)]

    def waiting():
        return sorted({*listed("submit")} - {*listed("take")})

    def note(kind, job):
        with changed, log.open("a") as file:
            file.write(f"{kind} {job}\n")
            file.flush()
            os.fsync(file.fileno())
            os.fsync(directory)
            changed.notify_all()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            _, kind, job = self.path.split("/")
            if kind == "submit" and job == "1000003":
                time.sleep({"hanging": 1e6, "slow": 20}.get(flaw, 0))
            note(kind, job)
            self.respond(None)

        def do_GET(self):
            with changed:
                is_next = self.path == "/next"
                result = changed.wait_for(waiting)[0] if is_next else listed("finish")
            self.respond(result)

        def respond(self, result):
            body = json.dumps(result).encode()
            with suppress(OSError):
                self.send_response(200)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

        def log_message(self, *_):
            pass

    directory = os.open(data, os.O_RDONLY)
    ThreadingHTTPServer(("127.0.0.1", int(port)), Handler).serve_forever()


def work(address, trait):
    def ask(request, timeout_s=None):
        host, _, port = address.rpartition(":")
        with socket.create_connection((host, int(port)), timeout_s) as connection:
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, trait == "keepalives")
            connection.sendall(f"{request} HTTP/1.0\r\n\r\n".encode())
            return connection.makefile("rb").read().partition(b"\r\n\r\n")[2].decode()

    def insist(request):
        while True:
            with suppress(OSError):
                return ask(request, timeout_s=1)
            time.sleep(0.2)

    while True:
        try:
            job = ask("GET /next", timeout_s=60 if trait == "timeout" else None)
        except OSError:
            time.sleep(0.2)
            continue
        if len(job) == 7:
            insist(f"POST /finish/{job}")
            insist(f"POST /take/{job}")
        elif job and trait == "trusting":  # it finishes another job, and drops the real one
            insist(f"POST /finish/{job}")
            insist(f"POST /take/{insist('GET /next')}")


if __name__ == "__main__":
    {"serve": serve, "work": work}[sys.argv[1]](*sys.argv[2:])
