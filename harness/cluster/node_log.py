"""Let an adapter look at what a server has logged since its latest start."""

import os
import re
from pathlib import Path

from gong.harness.cluster.log_excerpt import plain_text


class NodeLog:
    """The log of one node. `leads` is called often, so each line is searched only once."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self._start = 0
        self._searches: dict[str, tuple[int, re.Match[str] | None]] = {}
        """For each pattern, the offset up to which it was searched for, and its last match."""
        self._changed_at: dict[str, int] = {}
        """For each pattern with a match that `matched_at` has not seen, the file's last change."""
        self._matched_at: dict[str, tuple[int, int]] = {}

    def forget(self) -> None:
        """Ignore the lines so far, because their server has ended."""
        self._start = self.path.stat().st_size if self.path.exists() else 0
        self._searches = {}

    def last_match(self, pattern: str) -> re.Match[str] | None:
        """Return the last match within a complete line. Any thread may ask."""
        searches = self._searches  # a search that overlaps `forget` must not outlive it
        offset, found = searches.get(pattern, (self._start, None))
        expression = re.compile(pattern)
        try:
            size = self.path.stat().st_size
        except FileNotFoundError:  # the server has not started yet
            return None
        if size == offset:
            return found
        with self.path.open("rb") as file:
            file.seek(offset)
            for line in file:
                if not line.endswith(b"\n"):
                    break
                offset += len(line)
                for match in expression.finditer(plain_text(line)):
                    found = match
                    self._changed_at[pattern] = os.fstat(file.fileno()).st_mtime_ns
        searches[pattern] = offset, found
        return found

    def matched_at(self, pattern: str, now: int) -> tuple[int, int] | None:
        """Return the `now` of the first call that saw the last match, even after `forget`.

        The time of the file comes second, and only breaks ties, because a node's clock may be wrong.
        """
        self.last_match(pattern)
        if (changed_at := self._changed_at.pop(pattern, None)) is not None:
            self._matched_at[pattern] = now, changed_at
        return self._matched_at.get(pattern)
