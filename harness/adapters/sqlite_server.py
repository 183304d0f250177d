"""SQLite as an embedded store. The file imports nothing from gong, so it runs on any host."""

import sqlite3
import sys
from pathlib import Path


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


class Store:
    """The file `gong.db` in the working directory. Each setting is a pragma."""

    def __init__(self, _: Path, /, **pragmas: str) -> None:
        self._pragmas = pragmas
        try:
            self.connect().close()
        except (ValueError, sqlite3.Error) as error:
            sys.exit(str(error))

    def connect(self) -> _Connection:
        """Open the connection of one client."""
        return _Connection(open_database(self._pragmas))


class _Connection:
    def __init__(self, database: sqlite3.Connection) -> None:
        self._execute, self.close = database.execute, database.close

    def execute(self, statement: str) -> dict[str, object]:
        try:
            cursor = self._execute(statement)
            return {"rows": cursor.fetchall(), "count": cursor.rowcount}
        except sqlite3.Error as error:
            return {"error": str(error), "code": getattr(error, "sqlite_errorname", "")}
