"""ZODB with its file storage. Each client has its own connection, which promises a snapshot."""

import json

import transaction
import ZODB
from persistent.mapping import PersistentMapping
from ZODB.POSException import ConflictError

import gong

_OBJECTS = 64
"""ZODB caches and invalidates whole objects, so the keys are spread over several."""


class Store:
    def __init__(self, directory):
        self.db = ZODB.DB(str(directory / "data.fs"), pool_size=64)
        with self.db.transaction() as connection:
            for number in range(_OBJECTS):
                connection.root().setdefault(number, PersistentMapping())

    def connect(self):
        return Connection(self.db)


class Connection:
    def __init__(self, db):
        self._manager = transaction.TransactionManager()
        self._connection = db.open(self._manager)

    def begin(self):
        self._manager.begin()

    def commit(self):
        try:
            self._manager.commit()
        except Exception:
            self._manager.abort()
            raise

    def rollback(self):
        self._manager.abort()

    def close(self):
        self._manager.abort()
        self._connection.close()

    def get(self, key):
        return json.loads(self._object_of(key).get(key, "null"))

    def put(self, key, value):
        self._object_of(key)[key] = json.dumps(value)

    def delete(self, key):
        return self._object_of(key).pop(key, None) is not None

    def scan(self, low, high):
        values = ((key, self.get(key)) for key in range(low, high))
        return [(key, value) for key, value in values if value is not None]

    def _object_of(self, key):
        return self._connection.root()[key % _OBJECTS]


class Zodb(gong.Embedded):
    store = Store
    definite = (ConflictError,)
