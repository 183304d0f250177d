"""SlateDB on a local directory. Its tables are small, so that a test fills several of them."""

import asyncio  # noqa: TID251 - the bindings need it
import json

from slatedb.uniffi import DbBuilder, DurabilityLevel, ObjectStore, ReadOptions, Settings

import gong

_SETTINGS = {"flush_interval": "10ms", "l0_sst_size_bytes": 16 << 10}
_DURABLE = ReadOptions(durability_filter=DurabilityLevel.REMOTE, dirty=False, cache_blocks=True)
"""By default, a read also sees writes that are not yet flushed, and that a crash may undo."""


class Store:
    def __init__(self, directory):
        settings = Settings.default()
        for name, value in _SETTINGS.items():
            settings.set(name, json.dumps(value))
        builder = DbBuilder(str(directory.absolute()), ObjectStore.resolve("file:///"))
        builder.with_settings(settings)
        self._db = asyncio.run(builder.build())

    def get(self, key):
        return json.loads(asyncio.run(self._db.get_with_options(key.encode(), _DURABLE)) or "null")

    def put(self, key, value):
        asyncio.run(self._db.put(key.encode(), json.dumps(value).encode()))


class Slatedb(gong.Embedded):
    store = Store
    thread_safe = True
