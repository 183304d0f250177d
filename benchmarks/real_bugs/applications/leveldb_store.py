"""LevelDB with synced writes, through its C interface, so that any release can be loaded.

The store holds its recent snapshots open, as an application with long scans or backups does.
"""

import json
from collections import deque
from contextlib import closing
from ctypes import CDLL, byref, c_char_p, c_size_t, c_void_p, string_at

import gong

_WRITES_PER_SNAPSHOT = 20
_SNAPSHOTS = 100


class LeveldbError(Exception):
    pass


class Store:
    def __init__(self, directory):
        self._library = CDLL("libleveldb.so.1")
        options = self._call("options_create")
        self._call("options_set_create_if_missing", options, 1)
        self._call("options_set_compression", options, 0)
        self._call("options_set_write_buffer_size", options, c_size_t(256 << 10))
        self._db = self._checked("open", options, bytes(directory))
        self._reading = self._call("readoptions_create")
        self._synced = self._call("writeoptions_create")
        self._call("writeoptions_set_sync", self._synced, 1)
        self._snapshots, self._writes = deque(), 0

    def get(self, key):
        size = c_size_t()
        found = self._checked("get", self._db, self._reading, *_slice(key), byref(size))
        text = string_at(found, size.value) if found else "null"
        self._call("free", found)
        return json.loads(text)

    def put(self, key, value):
        self._write("put", *_slice(key), *_slice(json.dumps(value)))

    def delete(self, key):
        self._write("delete", *_slice(key))

    def compact(self):
        self._call("compact_range", self._db, None, c_size_t(), None, c_size_t())

    def _write(self, name, *arguments):
        self._checked(name, self._db, self._synced, *arguments)
        self._writes += 1
        if self._writes % _WRITES_PER_SNAPSHOT == 0:
            self._snapshots.append(self._call("create_snapshot", self._db))
        if len(self._snapshots) > _SNAPSHOTS:
            self._call("release_snapshot", self._db, self._snapshots.popleft())

    def _call(self, name, *arguments):
        function = getattr(self._library, f"leveldb_{name}")
        function.restype = c_void_p
        return c_void_p(function(*arguments))

    def _checked(self, name, *arguments):
        error = c_char_p()
        result = self._call(name, *arguments, byref(error))
        if error.value:
            raise LeveldbError(error.value.decode(errors="replace"))
        return result


def _slice(text):
    data = text.encode()
    return data, c_size_t(len(data))


class Leveldb(gong.Embedded):
    store = Store
    varied_maintenance = ("compact",)

    def compact(self, node):
        with closing(self.client(node)) as client:
            client.compact()
