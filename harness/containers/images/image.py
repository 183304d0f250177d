"""An unpacked image, and the accounts that it defines."""

from dataclasses import dataclass
from pathlib import Path
from typing import Final, Literal, NamedTuple

from gong.harness.containers.images.configuration import ImageConfig
from gong.harness.containers.images.rooted import resolve_in
from gong.harness.containers.images.staleness import changed_since
from gong.harness.errors import InputError, as_input_error
from gong.harness.formatting.text import short_id

type ImageSource = Literal[True] | Path
"""Docker and Podman, or else a directory of archives and OCI layouts."""

_TABLE_BYTES_MAX: Final = 16 << 20


class Account(NamedTuple):
    """The user as whom a container's process runs."""

    uid: int
    gid: int
    groups: tuple[int, ...]
    """The supplementary groups, which include `gid`."""
    home: str
    name: str
    """Empty if the image does not know the user ID."""


@dataclass(frozen=True, kw_only=True)
class Image:
    """An image in the cache."""

    id: str
    """The digest of the configuration, which includes the digests of all layers."""
    name: str
    root: Path
    """The files of all layers, without devices and setuid bits. Nothing may change them."""
    config: ImageConfig
    has_owners: bool
    """Whether the files have the image's owners. Otherwise they all belong to this user."""
    created: float | None = None
    sources: tuple[Path, ...] = ()
    """The files and directories from which the image is built."""
    aliases: tuple[str, ...] = ()
    origin: ImageSource = True

    @property
    def staleness(self) -> str:
        """A hint if the image is older than its source, or "". This reads directories."""
        changed = self.created and changed_since(self.created, self.sources)
        if not changed:
            return ""
        return (
            f"the image {self.name} ({short_id(self.id)}) is older than its source: {changed} has "
            "changed since it was built"
        )

    def resolve(self, path: str) -> Path:
        """Return where a path of the container is on this machine. Raises InputError."""
        with as_input_error(OSError, where=f"the image {self.name}"):
            return Path(resolve_in(str(self.root), path))

    def account(self, user: str = "") -> Account:
        """Look up `USER[:GROUP]` as Docker does, by default the image's user. Raises InputError."""
        name, _, group = (user or self.config.user).partition(":")
        name = name or "0"
        users = [row for row in self._table("/etc/passwd", columns=6) if row[3].isdecimal()]
        groups = self._table("/etc/group", columns=4)
        if row := _row_of(name, users):
            uid, gid, home, name = int(row[2]), int(row[3]), row[5] or "/", row[0]
        elif name.isdecimal():
            uid, gid, home, name = int(name), 0, "/", ""
        else:
            raise InputError(f"the image {self.name} has no user {name!r:.40} in /etc/passwd")
        if not group:
            others = [int(row[2]) for row in groups if name and name in row[3].split(",")]
            return Account(uid, gid, tuple(dict.fromkeys([gid, *others])), home, name)
        if row := _row_of(group, groups):
            gid = int(row[2])
        elif group.isdecimal():
            gid = int(group)
        else:
            raise InputError(f"the image {self.name} has no group {group!r:.40} in /etc/group")
        return Account(uid, gid, (gid,), home, name)

    def _table(self, path: str, *, columns: int) -> list[list[str]]:
        """Return the valid rows of a file whose third column is an ID."""
        if not (file := self.resolve(path)).is_file():
            return []
        with file.open(errors="replace") as opened:
            rows = (line.strip().split(":") for line in opened.read(_TABLE_BYTES_MAX).splitlines())
        return [row for row in rows if len(row) >= columns and row[2].isdecimal()]


def _row_of(key: str, rows: list[list[str]]) -> list[str] | None:
    if key.isdecimal():
        return next((row for row in rows if int(row[2]) == int(key)), None)
    return next((row for row in rows if row[0] == key), None)
