"""NeDB, an embedded database for Node.js, behind a small HTTP server."""

import json
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import quote

import gong


class Client:
    def __init__(self, address):
        self._http = HTTPConnection(address, timeout=5)

    def get(self, key):
        return self._request("GET", key)

    def put(self, key, value):
        self._request("PUT", key, json.dumps(value))

    def close(self):
        self._http.close()

    def _request(self, method, key, body=None):
        try:
            self._http.request(method, f"/{quote(key)}", body)
            return json.load(self._http.getresponse())
        except OSError:
            self._http.close()
            raise


class Nedb(gong.System):
    nodes = 1
    definite = (ConnectionRefusedError,)

    def command(self, node):
        server = Path(__file__).with_name("nedb_server.js")
        return ["node", server, node.data / "items.db", node.host, node.port()]

    def client(self, node):
        return Client(node.address())
