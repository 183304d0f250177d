"""Test that LMDB keeps its committed writes when the power fails. This needs `pip install lmdb`.

gong run examples/lmdb_power_cuts.py                      passes
gong run examples/lmdb_power_cuts.py --setting sync=off   fails: writes are lost
"""

# ruff: noqa: RUF012
import json

import lmdb

import gong


class Store:
    def __init__(self, directory, sync):
        self.db = lmdb.open(str(directory), map_size=1 << 28, sync={"on": True, "off": False}[sync])

    def get(self, key):
        with self.db.begin() as txn:
            return json.loads(txn.get(key.encode(), b"null"))

    def put(self, key, value):
        with self.db.begin(write=True) as txn:
            txn.put(key.encode(), json.dumps(value).encode())


class Lmdb(gong.Embedded):
    store = Store
    settings = {"sync": "on"}


# With many keys, a lost write is likely to be read before it is overwritten.
test = gong.Test(system=Lmdb, faults=["power-cut"], keys=100, clients=4, rate=300, time_limit_s=10)
