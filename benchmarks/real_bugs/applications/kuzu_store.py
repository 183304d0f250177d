"""Kuzu, an embedded graph database with durable transactions. Each key is a node."""

import json
from contextlib import closing

import kuzu

import gong


class Store:
    def __init__(self, directory):
        database = kuzu.Database(
            directory / "graph", buffer_pool_size=256 << 20, max_db_size=1 << 30, max_num_threads=1
        )
        self._execute = kuzu.Connection(database).execute
        self._execute("CREATE NODE TABLE IF NOT EXISTS Item (k STRING PRIMARY KEY, v STRING)")

    def get(self, key):
        rows = self._execute("MATCH (n:Item {k: $k}) RETURN n.v", {"k": key})
        return json.loads(rows.get_next()[0]) if rows.has_next() else None

    def put(self, key, value):
        self._execute("MERGE (n:Item {k: $k}) SET n.v = $v", {"k": key, "v": json.dumps(value)})

    def checkpoint(self):
        self._execute("CHECKPOINT")


class Kuzu(gong.Embedded):
    store = Store
    varied_maintenance = ("checkpoint",)

    def checkpoint(self, node):
        with closing(self.client(node)) as client:
            client.checkpoint()
