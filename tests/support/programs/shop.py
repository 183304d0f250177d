"""A small shop for the tests of stacks: an API that queues orders in Redis, and workers with leases.

    python shop.py api|worker

BUG=double charges before it ends the job, and BUG=lost ends the job before it charges.
STALE names a role that never reconnects. The API refuses the orders from LIMIT on.
"""

# ruff: noqa: T201, TID251 - this is an application, which has a log and a wall clock
import os
import socket
import sys
import time
from functools import cache
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import urlsplit

BUG = os.environ.get("BUG", "")
LEASE_S = float(os.environ.get("LEASE_S", "30"))
WORK_S = float(os.environ.get("WORK_S", "0.1"))
LIMIT = float(os.environ.get("LIMIT", "inf"))
CLAIM = """
local job = redis.call('ZRANGEBYSCORE', 'jobs', 0, ARGV[1], 'LIMIT', 0, 1)[1]
if job then redis.call('ZADD', 'jobs', ARGV[2], job) end
return tonumber(job or -1)"""
FINISH = """
if redis.call('ZREM', 'jobs', ARGV[1]) == 0 then return 0 end
return redis.call('RPUSH', 'charges', ARGV[1])"""


def connect():
    url = urlsplit(os.environ["REDIS_URL"])
    with socket.create_connection((url.hostname, url.port)) as connection:
        stream = connection.makefile("rw", newline="")

    def send(*words):
        stream.write(f"*{len(words)}\r\n" + "".join(f"${len(str(w))}\r\n{w}\r\n" for w in words))
        stream.flush()
        return int(stream.readline()[1:])

    return send


class Api(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()

    def do_POST(self):
        order = int(self.path.rpartition("/")[2])
        if order < LIMIT:
            connect()("ZADD", "jobs", time.time(), order)
        self.send_response(201 if order < LIMIT else 429)
        self.end_headers()


def work():
    redis = connect()  # the worker exits if this connection ends
    while True:
        job = redis("EVAL", CLAIM, 0, time.time(), time.time() + LEASE_S)
        if job < 0:
            time.sleep(1)
            continue
        if BUG:
            steps = [("RPUSH", "charges", job), ("ZREM", "jobs", job)]
            first, second = steps if BUG == "double" else reversed(steps)
            redis(*first)
        print("working on", job)
        time.sleep(WORK_S)
        redis(*(second if BUG else ("EVAL", FINISH, 0, job)))


if __name__ == "__main__":
    if os.environ.get("STALE") == sys.argv[1]:
        connect = cache(connect)
        sys.excepthook = lambda *_: time.sleep(1e6)
    if sys.argv[1] == "api":
        HTTPServer(("127.0.0.1", int(os.environ["PORT"])), Api).serve_forever()
    work()
