"""A store that replaces one file on every write, with and without a window for a crash."""

import json
import os
import sys
from pathlib import Path
from xmlrpc.server import SimpleXMLRPCServer


def serve(host, port, mode):
    state = Path("state")
    data = json.loads(state.read_text()) if state.exists() else {}
    directory = os.open(".", os.O_RDONLY)

    def save():
        with Path("next").open("w") as file:
            file.write(json.dumps(data))
            file.flush()
            os.fsync(file.fileno())
        if mode == "gap":
            state.unlink(missing_ok=True)
        Path("next").rename(state)
        os.fsync(directory)

    def put(key, value):
        data[key] = value
        save()

    save()
    server = SimpleXMLRPCServer((host, int(port)), allow_none=True, logRequests=False)
    server.register_function(put)
    server.register_function(data.get)
    server.serve_forever()


if __name__ == "__main__":
    serve(*sys.argv[1:])
