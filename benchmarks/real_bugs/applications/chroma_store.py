"""Chroma, an embedded vector database. Each key is a document in one of two collections."""

import json
import logging
from zlib import crc32

import gong

_INDEX = {"hnsw:batch_size": 10, "hnsw:sync_threshold": 50, "hnsw:num_threads": 1}
"""With these thresholds, a test saves each index several times."""


class Store:
    def __init__(self, directory):
        import chromadb  # noqa: PLC0415 - it is slow to import, and only the store needs it

        # Even with telemetry off, this logger complains about the interface of newer PostHog clients.
        logging.getLogger("chromadb.telemetry").setLevel(logging.CRITICAL)
        settings = chromadb.Settings(anonymized_telemetry=False)
        client = chromadb.PersistentClient(str(directory), settings)
        self._collections = [
            client.get_or_create_collection(name, metadata=_INDEX, embedding_function=None)
            for name in ("notes", "pages")
        ]

    def get(self, key):
        found = self._collection_of(key).get(key, include=["documents", "embeddings"])
        if not found["ids"]:
            return None
        (text,) = found["documents"]
        if [*map(list, found["embeddings"])] != [_embedding(text)]:
            return "a document without its embedding"
        return json.loads(text)

    def put(self, key, value):
        text = json.dumps(value)
        self._collection_of(key).upsert(key, embeddings=_embedding(text), documents=text)

    def _collection_of(self, key):
        return self._collections[crc32(key.encode()) % 2]


def _embedding(text):
    return [float(byte) for byte in crc32(text.encode()).to_bytes(4)]


class Chroma(gong.Embedded):
    store = Store
