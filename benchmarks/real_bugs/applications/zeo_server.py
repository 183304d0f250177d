"""A ZEO server. Each client has its own connection and cache, and is promised a snapshot."""

import sys
from contextlib import closing

import transaction
import ZEO
from persistent.mapping import PersistentMapping
from ZODB.POSException import ConflictError

import gong

_OBJECTS = 16
"""ZEO caches and invalidates whole objects, so the keys are spread over several."""


def open_database(node):
    return ZEO.DB((node.host, node.port()), wait_timeout=3)


class Client:
    def __init__(self, node):
        self._db = open_database(node)
        self._manager = transaction.TransactionManager()
        self._connection = self._db.open(self._manager)

    def txn(self, micro_operations):
        with self._manager:
            return [[f, key, self._perform(f, key, value)] for f, key, value in micro_operations]

    def _perform(self, f, key, value):
        lists = self._connection.root()[key % _OBJECTS]
        if f == "r":
            return lists.get(key)
        lists[key] = [*lists.get(key, ()), value]
        return value

    def close(self):
        self._manager.abort()
        self._db.close()


class Zeo(gong.System):
    nodes = 1
    definite = (ConflictError,)

    def command(self, node):
        file = node.data / "data.fs"
        return [sys.executable, "-m", "ZEO.runzeo", "-a", node.address(), "-f", file]

    def begin(self, nodes):
        with closing(open_database(nodes[0])) as db, db.transaction() as connection:
            for number in range(_OBJECTS):
                connection.root()[number] = PersistentMapping()

    def client(self, node):
        return Client(node)
