"""DoltLite, a fork of SQLite with version control. Each client has its own connection."""

import json
from contextlib import closing

import gong


class Store:
    def __init__(self, directory):
        self._file = directory / "items.db"
        with closing(_open(self._file)) as db:
            db.execute("CREATE TABLE IF NOT EXISTS kv (k TEXT PRIMARY KEY, v TEXT)")

    def connect(self):
        return Connection(_open(self._file))


def _open(file):
    # This import replaces the engine of sqlite3, which must happen only in the store's process.
    import doltlite  # noqa: F401, I001, PLC0415
    import sqlite3  # noqa: PLC0415

    return sqlite3.connect(file, isolation_level=None, timeout=3)


class Connection:
    def __init__(self, db):
        self._db = db

    def get(self, key):
        rows = self._db.execute("SELECT v FROM kv WHERE k = ?", (key,)).fetchall()
        return json.loads(rows[0][0]) if rows else None

    def put(self, key, value):
        self._db.execute("INSERT OR REPLACE INTO kv VALUES (?, ?)", (key, json.dumps(value)))

    def save_version(self):
        self._db.execute("SELECT dolt_commit('--allow-empty', '-A', '-m', 'Save')").fetchall()

    def close(self):
        self._db.close()


class Doltlite(gong.Embedded):
    store = Store
    varied_maintenance = ("save_version",)

    def save_version(self, node):
        with closing(self.client(node)) as client:
            client.save_version()
