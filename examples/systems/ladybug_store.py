"""LadybugDB, the successor of the graph database Kuzu: `pip install ladybug==0.22.0`.

Transactions are atomic, durable and serializable. The test lets recovery stop at the first error in
the log, so a loss after a read error is documented behaviour. The setting `padding` is the least
length of a stored value, so `--setting padding=5000` makes every put span several disk blocks.
"""

import ladybug

import gong


class Store:
    def __init__(self, directory, checkpoint_threshold, padding):
        self.padding = int(padding)
        database = ladybug.Database(
            directory / "db",
            buffer_pool_size=1 << 27,
            max_db_size=1 << 30,
            max_num_threads=1,
            checkpoint_threshold=int(checkpoint_threshold),
            throw_on_wal_replay_failure=False,  # the default refuses a log with a torn end
        )
        self.db = ladybug.Connection(database)
        self.db.execute("CREATE NODE TABLE IF NOT EXISTS kv (k STRING PRIMARY KEY, v STRING)")

    def get(self, key):
        rows = self.db.execute("MATCH (n:kv {k: $k}) RETURN n.v", {"k": key}).get_all()
        return rows[0][0].rstrip() if rows else None

    def put(self, key, value):
        row = {"k": key, "v": value.ljust(self.padding)}
        self.db.execute("MERGE (n:kv {k: $k}) SET n.v = $v", row)

    def delete(self, key):
        self.db.execute("MATCH (n:kv {k: $k}) DELETE n", {"k": key})


class Ladybug(gong.Embedded):
    store = Store
    settings = {"checkpoint_threshold": "20000", "padding": "0"}


test = gong.Test(Ladybug, "kv", ["crash-points"], keys=100, clients=3, rate=30, time_limit_s=60)
