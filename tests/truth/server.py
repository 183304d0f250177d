"""A small server for most workloads, which is correct unless it is given a flaw.

Run it as `server.py HOST PORT OBJECT FLAW [PRIMARY]`. The primary syncs each update to a log before
it answers, and the other nodes forward their requests to it. The flaws are these:

    drops      it acknowledges all updates, but applies only the first few
    lags       its reads show the state of half a second ago
    forgets    it does not read its log after a restart
    unsynced   it does not sync its log
"""

import json
import os
import socket
import sys
import time
from collections import defaultdict, deque
from contextlib import suppress
from copy import deepcopy

KEPT_UPDATES = 3
LAG_S = 0.5
READS = {"get", "read", "contains", "read_range", "versioned_get", "log_read", "poll"}


class Values(dict):
    def put(self, key, value):
        self[key] = value

    def cas(self, key, old, new):
        if is_equal := self.get(key) == old:
            self[key] = new
        return is_equal

    def delete(self, key):
        self.pop(key, None)

    def append(self, key, text):
        self[key] = self.get(key, "") + text

    def swap(self, key, value):
        old, self[key] = self.get(key), value
        return old

    def read_range(self, query):
        start, end = query.get("start") or "", query.get("end")
        keys = sorted(key for key in self if start <= key and (not end or key < end))
        return [[key, self[key]] for key in keys][: query.get("limit")]

    def delete_range(self, query):
        for key, _ in self.read_range(query):
            del self[key]

    def txn(self, steps):
        done = []
        for f, key, value in steps:
            if f != "r":
                self[key] = [*self.get(key, ()), value] if f == "append" else value
            done.append([f, key, self.get(key) if f == "r" else value])
        return done


class Versions:
    def __init__(self):
        self.values, self.revision = {}, 0

    def versioned_get(self, key):
        return self.values.get(key, (None, 0))

    def versioned_put(self, key, value):
        self.revision += 1
        self.values[key] = value, self.revision
        return self.revision

    def versioned_cas(self, key, version, value):
        return self.versioned_put(key, value) if self.versioned_get(key)[1] == version else None


class Lists:
    def __init__(self):
        self.lists = defaultdict(list)

    def log_append(self, key, value):
        self.lists[key].append(value)
        return len(self.lists[key]) - 1

    def log_read(self, key, offset):
        return self.lists[key][offset:]

    def append(self, key, value):
        self.lists[key].append(value)

    def read(self, key):
        return self.lists[key]

    send = log_append

    def poll(self, key, offset):
        return [*enumerate(self.lists[key])][offset:]


class Set:
    def __init__(self):
        self.members = {}

    def add(self, value):
        self.members[value] = None

    def remove(self, value):
        self.members.pop(value, None)

    def contains(self, value):
        return value in self.members

    def read(self):
        return [*self.members]


class Queue:
    def __init__(self):
        self.items = []

    def enqueue(self, value):
        self.items.append(value)

    def dequeue(self):
        return self.items.pop(0) if self.items else None


class Counter:
    total = 0

    def add(self, amount):
        self.total += amount

    def read(self):
        return self.total

    def generate(self):
        self.total += 1
        return self.total


OBJECTS = {each.__name__: each for each in (Values, Versions, Lists, Set, Queue, Counter)}


class Primary:
    def __init__(self, kind, flaw):
        self.flaw = flaw
        self.state, self.updates = kind(), 0
        self.late_state, self.late_updates, self.pending = kind(), 0, deque()
        self.log = open("log", "a+b", buffering=0)  # noqa: PTH123, SIM115 - it stays open
        self.log.seek(0)
        size = 0
        with suppress(ValueError):  # a power cut may tear the last line
            for line in [] if flaw == "forgets" else self.log.read().split(b"\n")[:-1]:
                self.update(*json.loads(line))
                size += len(line) + 1
        self.log.truncate(size)
        os.fsync(self.log.fileno())
        os.fsync(os.open(".", os.O_RDONLY))

    def update(self, f, arguments):
        self.updates += 1
        if self.flaw == "lags":
            self.pending.append((time.monotonic() + LAG_S, f, arguments))
        is_dropped = self.flaw == "drops" and self.updates > KEPT_UPDATES
        return getattr(deepcopy(self.state) if is_dropped else self.state, f)(*arguments)

    def answer(self, line):
        """Return the result of a request, with its stamp."""
        f, arguments = json.loads(line)
        is_read = f in READS or (f == "txn" and all(step[0] == "r" for step in arguments[0]))
        if not is_read:
            self.log.write(line)
            if self.flaw != "unsynced":
                os.fsync(self.log.fileno())
            return self.update(f, arguments), self.updates
        if self.flaw != "lags":
            return getattr(self.state, f)(*arguments), self.updates
        while self.pending and self.pending[0][0] < time.monotonic():
            _, late_f, late_arguments = self.pending.popleft()
            getattr(self.late_state, late_f)(*late_arguments)
            self.late_updates += 1
        return getattr(self.late_state, f)(*arguments), self.late_updates


def forward(address, line):
    host, port = address.split(":")
    with socket.create_connection((host, int(port)), 1) as to, to.makefile("rb") as replies:
        to.sendall(line)
        return replies.readline()


def serve(host, port, kind, flaw, address=None):
    primary = None if address else Primary(OBJECTS[kind], flaw)
    listener = socket.create_server((host, int(port)))
    while True:
        connection, _ = listener.accept()
        connection.settimeout(0.5)
        line = b""
        with connection:
            with suppress(OSError), connection.makefile("rb") as requests:
                line = requests.readline()
            if not line.endswith(b"\n"):
                continue
            reply = primary and f"{json.dumps(primary.answer(line))}\n".encode()
            with suppress(OSError):
                connection.sendall(reply or forward(address, line))


if __name__ == "__main__":
    serve(*sys.argv[1:])
