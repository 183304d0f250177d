"""A store with a leader, for `gong init`. It is correct unless its style is "late" or "corrupt".

The nodes share a directory in place of a replicated log, and the one that holds its lock leads.
"""

import argparse
import fcntl
import itertools
import json
import socketserver
import threading  # noqa: TID251 - this is not a Trio program
from http.server import BaseHTTPRequestHandler
from pathlib import Path

parser = argparse.ArgumentParser()
for option in ("--id", "--listen", "--peers", "--style"):
    parser.add_argument(option)
OPTIONS = parser.parse_args()
SHARED = Path("..")
INDICES = itertools.count(1)
ODD = "'''\"\"\"\\ {0} \x1b[2J\n__import__('os').abort() .*"
leads = threading.Event()
has_followed = threading.Event()
unapplied = []


def campaign():
    with (SHARED / "lock").open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        access("leader", OPTIONS.listen)
        leads.set()
        print("became leader", flush=True)  # noqa: T201 - its log
        threading.Event().wait()


def access(key, value=None):
    path = SHARED / f"{key}.value"
    if value:
        path.with_suffix(".new").write_text(value)
        path.with_suffix(".new").replace(path)
    return path.read_text() if path.exists() else None


class Http(BaseHTTPRequestHandler):
    def do_PUT(self):
        body = self.rfile.read(int(self.headers["Content-Length"] or 0)).decode()
        if self.headers["Content-Type"] == "application/json":
            body = json.loads(body)["value"]
        status, text = self.execute(self.path.removeprefix("/kv/"), body)
        self.send_response(status)
        self.send_header("Location", f"http://{access('leader')}{self.path}")
        if OPTIONS.style != "unsized":
            self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())

    def do_GET(self):
        self.do_PUT()

    def execute(self, key, body):
        if key.startswith("/"):
            return 400, "no such path"
        if OPTIONS.style == "candidate" and leads.is_set() and has_followed.is_set():
            return 404, "no such key"  # it never wins
        if not leads.is_set():
            has_followed.set()
            refusals = {"json": (307, ""), "vague": (404, "no such key")}
            return refusals.get(OPTIONS.style, (503, "not the leader"))
        return self.execute_as_leader(key, body)

    def execute_as_leader(self, key, body):
        if OPTIONS.style == "integers":
            value = access(int(key), body and str(int(body)))
            return 200, json.dumps({"key": int(key), "value": int(value or 0)})
        if OPTIONS.style == "late" and body:
            unapplied.append((key, body))
            if len(unapplied) == 2:
                access(*unapplied[0])
            return 200, "OK"
        if OPTIONS.style == "once" and body and next(INDICES) > 1:
            return 503, "no quorum"
        if OPTIONS.style == "silent" and body:
            raise ConnectionError
        value = access(key, body)
        if OPTIONS.style == "corrupt" and next(INDICES) % 5 == 0:
            value = "garbage"
        if OPTIONS.style == "json":
            fields = {"key": key, "value": value, "index": next(INDICES), "leader": OPTIONS.id}
            return 200, json.dumps(fields)
        if body:
            return 200, ODD if OPTIONS.style == "odd" else "OK"
        if OPTIONS.style == "unsized":
            return 200, value or ""
        return (200, value) if value else (404, "no such key")


class Lines(socketserver.StreamRequestHandler):
    def handle(self):
        if OPTIONS.style == "greets":
            self.wfile.write(b"hello\n")
        if words := self.rfile.readline().decode().split():
            reply = (access(*words[1:]) or "NONE") if leads.is_set() else "FOLLOWER"
            self.wfile.write(reply.encode() + (b"" if OPTIONS.style == "unended" else b"\n"))


class Resp(socketserver.StreamRequestHandler):
    def handle(self):
        count = int(self.rfile.readline()[1:] or 0)
        words = [self.rfile.readline().decode().strip() for _ in range(2 * count)][1::2]
        if not (words and leads.is_set()):
            reply = f"-MOVED 0 {access('leader')}"
        elif (value := access(*words[1:])) is None:
            reply = "$-1"
        else:
            reply = "+OK" if words[0] == "SET" else f"${len(value)}\r\n{value}"
        self.wfile.write(f"{reply}\r\n".encode())


class Server(socketserver.TCPServer):
    allow_reuse_address = True
    request_queue_size = 128


threading.Thread(target=campaign, daemon=True).start()
host, port = OPTIONS.listen.split(":")
handler = {"greets": Lines, "unended": Lines, "resp": Resp}.get(OPTIONS.style, Http)
Server((host, int(port)), handler).serve_forever()
