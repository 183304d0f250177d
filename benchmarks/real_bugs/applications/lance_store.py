"""Lance, a table format with optimistic transactions. Clients upsert rows by their primary key."""

import json

import lance
import pyarrow as pa

import gong

_PRIMARY = {"lance-schema:unenforced-primary-key": "true"}
_SCHEMA = pa.schema([pa.field("k", "string", nullable=False, metadata=_PRIMARY), ("v", "string")])


class Store:
    def __init__(self, directory):
        self._path = directory / "items"
        lance.write_dataset(_SCHEMA.empty_table(), self._path, mode="append")

    def get(self, key):
        values = lance.dataset(self._path).to_table(filter=f"k = '{key}'")["v"].to_pylist()
        if values[1:]:
            return "several rows with one key"
        return json.loads(values[0]) if values else None

    def put(self, key, value):
        row = pa.table({"k": [key], "v": [json.dumps(value)]}, schema=_SCHEMA)
        merge = lance.dataset(self._path).merge_insert("k")
        merge.when_matched_update_all().when_not_matched_insert_all().execute(row)


class Lance(gong.Embedded):
    store = Store
    thread_safe = True
