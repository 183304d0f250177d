"""Run a server that refuses root under another account, as it must in most containers."""

import os
import pwd
import shlex
import stat
from collections.abc import Sequence
from pathlib import Path

from gong.harness.adapters import StartError

__all__ = ["Account"]


class Account:
    """The user as whom servers run if gong runs as root. Otherwise, they run as gong's own user.

    Its methods raise StartError if root needs the account and it does not exist.
    """

    def __init__(self, name: str) -> None:
        self.name = name

    def command(self, command: str | Sequence[object]) -> list[str]:
        """Return the words that run a command as this user. A string is split as by a shell."""
        words = shlex.split(command) if isinstance(command, str) else [*map(str, command)]
        if (user := self._entry()) is None:
            return words
        groups = ",".join(map(str, os.getgrouplist(user.pw_name, user.pw_gid)))
        return [
            *("setpriv", f"--reuid={user.pw_uid}", f"--regid={user.pw_gid}", f"--groups={groups}"),
            *("env", f"HOME={user.pw_dir}", f"USER={user.pw_name}", f"LOGNAME={user.pw_name}"),
            *words,
        ]

    def take_over(self, directory: Path) -> None:
        """Give the user a node's directory with all its files, and close it to other users."""
        if (user := self._entry()) is None:
            return
        if closed := self.first_closed(directory.parent):
            raise StartError(
                f"the user {self.name} cannot enter {closed}, and so cannot reach {directory}; "
                "pass --out with a directory elsewhere, such as /var/tmp/runs"
            )
        for path in directory, *directory.rglob("*"):
            os.lchown(path, user.pw_uid, user.pw_gid)
        directory.chmod(0o700)

    def first_closed(self, directory: Path) -> Path | None:
        """Return the outermost directory on the way to this one that the user cannot enter."""
        if (user := self._entry()) is None:
            return None
        groups, directory = os.getgrouplist(user.pw_name, user.pw_gid), directory.resolve()
        for each in *reversed(directory.parents), directory:
            status = each.stat()
            of_others = stat.S_IXGRP if status.st_gid in groups else stat.S_IXOTH
            if not status.st_mode & (stat.S_IXUSR if status.st_uid == user.pw_uid else of_others):
                return each
        return None

    def _entry(self) -> pwd.struct_passwd | None:
        if os.geteuid() != 0:
            return None
        try:
            user = pwd.getpwnam(self.name)
        except KeyError:
            raise StartError(f"there is no user {self.name!r}; `nobody` usually exists") from None
        return user if user.pw_uid else None
