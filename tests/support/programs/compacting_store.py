"""An embedded store with a log and a snapshot, which is correct unless a bug is switched on."""

import json
import os
import threading  # noqa: TID251 - the store runs in a process without Trio
import time
from contextlib import closing, suppress

import gong


class Store:
    def __init__(self, directory, bug="", trigger="call"):
        self._directory, self._bug, self._trigger = directory, bug, trigger
        self._lock, self._log_bytes = threading.RLock(), 0
        for name in "snapshot", "log":
            (directory / name).touch()
        self._values = self._load()
        if bug != "torn-log":
            self._replace(self._values)
        if trigger == "timer":
            threading.Thread(target=self._compact_regularly, daemon=True).start()

    def get(self, key):
        return self._values.get(key)

    def put(self, key, value):
        with self._lock:
            self._write("log", "a", {key: value})
            self._values[key] = value
            self._log_bytes += len(str(value))
            if self._trigger == "size" and self._log_bytes > 400_000:
                self.compact()

    def compact(self):
        with self._lock:
            values, self._log_bytes = {}, 0
            if self._bug == "forgotten-values":
                try:
                    self._load()
                except OSError:
                    self._values = {}  # the files are intact, so a restart repairs this
                    raise
            with suppress(*[OSError] if self._bug == "ignored-read-error" else []):
                values = self._load()
            if self._bug == "early-truncation":
                self._write("log", "w", {})
            if self._bug == "dropped-key":
                values = dict(list(values.items())[::2])
            self._replace(values)

    def _compact_regularly(self):
        while True:
            time.sleep(120)
            self.compact()

    def _load(self):
        values = {}
        for name in "snapshot", "log":
            with suppress(ValueError):  # the last record is torn
                for line in (self._directory / name).read_bytes().splitlines():
                    values |= json.loads(line)
        return values

    def _replace(self, values):
        self._write("next", "w", values)
        (self._directory / "next").rename(self._directory / "snapshot")
        self._write("log", "w", {})

    def _write(self, name, mode, values):
        # Only a record that spans two blocks can be torn, and that must not be left to chance.
        padding = " " * (4096 if self._bug == "torn-log" else 1)
        try:
            with (self._directory / name).open(mode) as file:
                file.write(json.dumps(values, separators=(", ", f":{padding}")) + "\n")
                file.flush()
                os.fsync(file)
        except OSError:
            os._exit(1)


class Plain(gong.Embedded):
    store = Store


class Maintained(Plain):
    varied_maintenance = ("compact",)
    value_bytes_max = 100

    def compact(self, node):
        with closing(self.client(node)) as client:
            client.compact()


def next_request(context):
    key = f"user{context.random.randrange(40)}"
    if context.random.random() < 0.5:
        return gong.Request("get", key)
    return gong.Request("put", key, context.serial)


own = gong.Workload(
    next_request, model="kv", final=lambda keys: [gong.Request("get", key) for key in keys]
)
