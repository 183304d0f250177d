"""RocksDB with synced writes. Its files are small, so that a test fills several of them."""

import json
from contextlib import closing

from rocksdict import DBCompressionType, Options, Rdict, WriteOptions

import gong

_FILE_BYTES = 64 << 10


class Store:
    def __init__(self, directory):
        options = Options(raw_mode=True)
        options.set_compression_type(DBCompressionType.none())
        options.set_write_buffer_size(_FILE_BYTES)
        options.set_target_file_size_base(_FILE_BYTES)
        # rocksdict rewrites this file in place at each start, so a crash can leave it damaged.
        (directory / "rocksdict-config.json").unlink(missing_ok=True)
        self._db = Rdict(str(directory), options, column_families={"default": options})
        synced = WriteOptions()
        synced.sync = True
        self._db.set_write_options(synced)

    def get(self, key):
        return json.loads(self._db.get(key.encode()) or "null")

    def put(self, key, value):
        self._db[key.encode()] = json.dumps(value).encode()

    def delete(self, key):
        del self._db[key.encode()]

    def compact(self):
        self._db.compact_range(None, None)


class Rocksdb(gong.Embedded):
    store = Store
    varied_maintenance = ("compact",)

    def compact(self, node):
        with closing(self.client(node)) as client:
            client.compact()
