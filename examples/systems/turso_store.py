"""Turso, a rewrite of SQLite in Rust: `pip install pyturso==0.8.4`.

With `synchronous=full`, a commit is durable. `--setting journal_mode=mvcc` selects concurrent
transactions, which have snapshot isolation. The setting `padding` is the least length of a stored
value, so `--setting padding=5000` makes every put span several disk blocks.
"""

import json
from contextlib import suppress
from dataclasses import replace

import turso

import gong


class Store:
    def __init__(self, directory, journal_mode, mvcc_checkpoint_threshold, padding):
        self.path, self.journal_mode, self.padding = (
            str(directory / "db"),
            journal_mode,
            int(padding),
        )
        self.db = turso.connect(self.path, isolation_level=None)
        self.db.execute(f"PRAGMA journal_mode = {journal_mode}").fetchall()
        if journal_mode == "mvcc":
            self.db.execute(f"PRAGMA mvcc_checkpoint_threshold = {mvcc_checkpoint_threshold}")
        self.db.execute("CREATE TABLE IF NOT EXISTS kv (k TEXT PRIMARY KEY, v TEXT)")

    def connect(self):
        begin = "BEGIN CONCURRENT" if self.journal_mode == "mvcc" else "BEGIN"
        return Connection(self.path, begin, self.padding)


class Connection:
    def __init__(self, path, begin, padding):
        self.db, self.begin, self.padding = (
            turso.connect(path, isolation_level=None),
            begin,
            padding,
        )
        self.db.execute("PRAGMA synchronous = full")
        self.db.execute("PRAGMA busy_timeout = 500")

    def close(self):
        self.db.close()

    def get(self, key):
        rows = self.db.execute("SELECT v FROM kv WHERE k = ?", (key,)).fetchall()
        return json.loads(rows[0][0]) if rows else None

    def put(self, key, value):
        upsert = "INSERT INTO kv VALUES (?, ?) ON CONFLICT (k) DO UPDATE SET v = excluded.v"
        self.db.execute(upsert, (key, json.dumps(value).ljust(self.padding)))

    def delete(self, key):
        self.db.execute("DELETE FROM kv WHERE k = ?", (key,))
        if self.begin == "BEGIN":  # a short run does not fill the WAL enough for a checkpoint
            self.db.execute("PRAGMA wal_checkpoint").fetchall()

    def txn(self, steps):
        self.db.execute(self.begin)
        try:
            for step in steps:
                f, key, value = step
                items = self.get(str(key))
                if f == "r":
                    step[2] = items
                else:
                    self.put(str(key), [*(items or []), value])
            self.db.execute("COMMIT")
        except turso.Error:
            with suppress(turso.Error):  # the error may have ended the transaction
                self.db.execute("ROLLBACK")
            raise
        return steps


class Tenants:
    """Gives each key a database of its own, so that faults can interrupt the creation of one."""

    def __init__(self, directory, **settings):
        self.directory, self.settings, self.connections = directory, settings, {}
        for path in sorted(directory.iterdir()):
            self._open(path.name)

    def _open(self, key):
        if key not in self.connections:
            (self.directory / key).mkdir(exist_ok=True)
            self.connections[key] = Store(self.directory / key, **self.settings).connect()
        return self.connections[key]

    def get(self, key):
        return self._open(key).get(key)

    def put(self, key, value):
        self._open(key).put(key, value)


class Turso(gong.Embedded):
    store = Store
    settings = {"journal_mode": "wal", "mvcc_checkpoint_threshold": "30000", "padding": "0"}


class TursoTenants(Turso):
    store = Tenants


test = gong.Test(Turso, "kv", ["crash-points"], keys=100, clients=3, rate=30, time_limit_s=60)
transactions = replace(test, workload="txn-list-append", consistency="snapshot-isolation", keys=8)
tenants = replace(test, system=TursoTenants, keys=30, rate=5)
