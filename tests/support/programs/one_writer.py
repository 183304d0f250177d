"""A store with a leader, for `gong init`.

It is correct unless its style is "late", "lagging", "corrupt", "one-term", "fragile", "crashes",
"wedges" or "stale…".
The nodes share a directory in place of a replicated log, and the one that holds its lock leads.
"""

import argparse
import fcntl
import itertools
import json
import os
import socketserver
import sys
import threading  # noqa: TID251 - this is not a Trio program
import time
from contextlib import closing
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler
from pathlib import Path

parser = argparse.ArgumentParser(fromfile_prefix_chars="@")
for option in ("--id", "--listen", "--peers", "--style"):
    parser.add_argument(option)
OPTIONS = parser.parse_args()
SHARED = Path("." if OPTIONS.style == "alone" else "..")
INDICES = itertools.count(1)
ODD = "'''\"\"\"\\ {0} \x1b[2J\n__import__('os').abort() .*"
leads = threading.Event()
has_followed = threading.Event()
is_wedged = threading.Event()
resigns = threading.Event()
unapplied = []


def campaign():
    with (SHARED / "lock").open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        access("leader", OPTIONS.listen)
        leads.set()
        term = " in term 1" if OPTIONS.style == "one-term" else ""
        print(f"became leader{term}", flush=True)  # noqa: T201 - its log
        resigns.wait()
        leads.clear()


def hold_elections():
    """Replace a silent leader, as long as a majority of the three nodes shows signs of life."""
    role = first = None
    limit_s = 8 if OPTIONS.style == "elects-slowly" else 1
    while True:
        access(f"alive{OPTIONS.id}", str(time.monotonic()))
        alive = [n for n in "123" if time.monotonic() - float(access(f"alive{n}") or 0) < limit_s]
        if access("elected") not in alive and alive[0] == OPTIONS.id:
            role = "candidate"
            print(f"n{OPTIONS.id} is starting a leader election", flush=True)  # noqa: T201
            if len(alive) > 1 and not first:
                access("elected", OPTIONS.id)
        if OPTIONS.style == "elects-in-turns" and len(alive) == 3:
            first = first or access("elected")
        is_unstable = first and first not in alive and len(alive) == 2
        if is_unstable and alive[int(2 * time.monotonic()) % 2] == OPTIONS.id:
            access("elected", OPTIONS.id)
        new_role = "leader" if access("elected") == OPTIONS.id else "follower"
        if new_role != role:
            role = new_role
            (leads.set if role == "leader" else leads.clear)()
            if role == "leader" or OPTIONS.style != "elects-tersely":
                print(f"n{OPTIONS.id} is now {role}", flush=True)  # noqa: T201
        time.sleep(0.05)


def read_console():
    sys.stdin.read()
    server.shutdown()


def access(key, value=None):
    path = SHARED / f"{key}.value"
    if value:
        path.with_suffix(f".new{OPTIONS.id}").write_text(value)
        path.with_suffix(f".new{OPTIONS.id}").replace(path)
    return path.read_text() if path.exists() else None


def refuses_write(key):
    if OPTIONS.style == "wedges" and access(key):
        is_wedged.set()
    if OPTIONS.style == "resigns" and access(key) and not access("resigned"):
        access("resigned", OPTIONS.id)
        resigns.set()
    if OPTIONS.style == "inserts":
        return access(key) is not None
    return is_wedged.is_set() or (OPTIONS.style == "once" and next(INDICES) > 1)


class Http(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1" if str(OPTIONS.style).startswith("keeps") else "HTTP/1.0"
    disable_nagle_algorithm = True
    lock = threading.Lock()

    def do_PUT(self):
        body = self.rfile.read(int(self.headers["Content-Length"] or 0)).decode()
        if self.headers["Content-Type"] == "application/json":
            body = json.loads(body)["value"]
        with self.lock:
            status, text = self.execute(self.path.removeprefix("/kv/"), body)
        self.send_response(status)
        self.send_header("Location", f"http://{access('leader')}{self.path}")
        if OPTIONS.style != "unsized":
            self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())

    def do_GET(self):
        self.do_PUT()

    def do_DELETE(self):
        self.do_PUT()

    def do_POST(self):
        """Join a node: n1 tells it where the shared directory is."""
        global SHARED  # noqa: PLW0603
        if self.path == "/follow":
            SHARED = Path("../n1")
        else:
            with closing(HTTPConnection(self.path.removeprefix("/join/"))) as connection:
                connection.request("POST", "/follow")
                connection.getresponse()
        self.send_response(204)
        self.end_headers()

    def administer(self, path):
        if path == "/status":
            return 200, json.dumps({"nodes": [{"leader": access("leader")}]})
        if path == "/table":
            return (412, "it exists") if access("table") else (201, access("table", "created"))
        return 400, "no such path"

    def execute(self, key, body):
        if key.startswith("/") or (OPTIONS.style == "with-table" and not access("table")):
            return self.administer(key)
        if OPTIONS.style == "hangs" and not body and next(INDICES) > 3:
            raise ConnectionError
        if OPTIONS.style == "candidate" and leads.is_set() and has_followed.is_set():
            return 404, "no such key"  # it never wins
        if OPTIONS.style == "candidate-reads" and leads.is_set() and has_followed.is_set():
            return (503, "no leader") if body else (404, "no such key")
        if not leads.is_set() and not (OPTIONS.style == "forwards-writes" and body):
            has_followed.set()
            misses = {"stale": "no such key", "stale-copy": "not in this copy"}
            misses["elects-reader"] = "ask another node"
            if OPTIONS.style in misses and not body:
                return 404, misses[OPTIONS.style]
            refusals = {"json": (307, ""), "vague": (404, "no such key"), "mute": (200, "OK")}
            if "?" in key:
                refusals["vague-cas"] = 409, "conflict"
            return refusals.get(OPTIONS.style, (503, "not the leader"))
        if OPTIONS.style == "lagging" and len(body) >= 100:
            threading.Timer(0.25, access, (key, body)).start()
            return 200, "OK"
        if self.command == "DELETE" or "?" in key:
            return self.change(key, body)
        return self.execute_as_leader(key, body)

    def change(self, path, body):
        """Delete a key, or compare and set it."""
        key, _, old = path.partition("?old=")
        value = access(key)
        if value is None and (old or not body or OPTIONS.style == "strict"):
            if OPTIONS.style == "fragile" and not body:
                threading.Event().wait()
            return 404, "no such key"
        if not body:
            (SHARED / f"{key}.value").unlink()
        elif (value or "") == old:
            access(key, body)
        else:
            return 409, "conflict"
        return 200, "done"

    def execute_as_leader(self, key, body):
        if OPTIONS.style == "integers":
            value = access(int(key), body and str(int(body)))
            return 200, json.dumps({"key": int(key), "value": int(value or 0)})
        if OPTIONS.style == "late" and body:
            unapplied.append((key, body))
            if len(unapplied) == 2:
                access(*unapplied[0])
            return 200, "OK"
        if OPTIONS.style == "short" and len(body) > 500:
            return 413, "too long"
        if body and refuses_write(key):
            return 503, "no quorum"
        if OPTIONS.style == "crashes" and body and next(INDICES) > 1:
            os._exit(3)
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
        if OPTIONS.style == "bulk" and len(value or "") > 20:
            value = f"bulk {value}"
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


class ThreadingServer(socketserver.ThreadingMixIn, Server):
    daemon_threads = True


threading.Thread(
    target=hold_elections if "elects" in str(OPTIONS.style) else campaign, daemon=True
).start()
host, port = OPTIONS.listen.split(":")
handler = {"lines": Lines, "greets": Lines, "unended": Lines, "resp": Resp}.get(OPTIONS.style, Http)
server = (ThreadingServer if OPTIONS.style == "keeps-many" else Server)((host, int(port)), handler)
if OPTIONS.style == "console":
    threading.Thread(target=read_console, daemon=True).start()
server.serve_forever()
