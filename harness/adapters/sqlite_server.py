"""Serve a SQLite database over TCP, so that faults can kill or pause the process that writes it.

    python sqlite_server.py HOST PORT NAME=VALUE…       each NAME=VALUE is a pragma

Each TCP connection has its own thread and its own connection to `gong.db`. A request is a line with
one statement. The response is a line of JSON, `{"rows": …}` or `{"error": …, "code": …}`. This is a
standalone program that imports nothing from gong, so that it restarts quickly.
"""

import json
import sqlite3
import sys
from contextlib import closing, suppress
from socketserver import StreamRequestHandler, ThreadingTCPServer


def open_database(pragmas: dict[str, str]) -> sqlite3.Connection:
    """Connect in autocommit mode, and apply the pragmas. Raise ValueError if one has no effect."""
    # SQLite ignores read_uncommitted unless the connections share a cache.
    cache = "shared" if "read_uncommitted" in pragmas else "private"
    database = sqlite3.connect(f"file:gong.db?cache={cache}", uri=True, isolation_level=None)
    database.setlimit(sqlite3.SQLITE_LIMIT_ATTACHED, 0)  # clients may not open other files
    known = {name for (name,) in database.execute("PRAGMA pragma_list")}
    for name, value in pragmas.items():
        if name not in known:
            raise ValueError(f"SQLite has no pragma {name}")
        quoted = value.replace("'", "''")
        for result, *_ in database.execute(f"PRAGMA {name} = '{quoted}'").fetchall():
            if str(result).lower() != value.lower():
                raise ValueError(f"the pragma {name} is {result} after setting it to {value}")
    return database


def main(host: str, port: str, *settings: str) -> None:
    """Serve until the process is ended."""
    pragmas = dict(setting.split("=", 1) for setting in settings)

    class Handler(StreamRequestHandler):
        disable_nagle_algorithm = True

        def handle(self) -> None:
            with closing(open_database(pragmas)) as database, suppress(ConnectionError):
                for line in self.rfile:
                    response: dict[str, object]
                    try:
                        response = {"rows": database.execute(line.decode()).fetchall()}
                    except sqlite3.Error as error:
                        code = getattr(error, "sqlite_errorname", "")
                        response = {"error": str(error), "code": code}
                    self.wfile.write(json.dumps(response).encode() + b"\r\n")

    class Server(ThreadingTCPServer):
        allow_reuse_address = True
        daemon_threads = True
        request_queue_size = 1024

    try:
        open_database(pragmas).close()
    except (ValueError, sqlite3.Error) as error:
        sys.exit(str(error))
    with Server((host, int(port)), Handler) as server:
        server.serve_forever()


if __name__ == "__main__":
    main(*sys.argv[1:])
