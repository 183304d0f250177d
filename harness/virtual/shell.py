"""Give a replay the environment of its run, without storing a value that may be secret.

A variable that no program reads can still change a run, because it moves objects in memory. For that,
only the lengths of its name and its value matter. A run therefore stores those, and a replay fills the
place of a missing variable with one that has the same lengths and a name that no program reads.

The check of a fix must also notice that FAST=1 has become FAST=0. A run therefore stores two bytes of a
hash of each value in which gong recognizes no secret.
"""

import os
import re
import shutil
import zlib
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Annotated, Final, NamedTuple

from msgspec import Meta, Struct

from gong.harness.formatting.secret_values import may_hold_secret

_OF_THE_USER: Final = re.compile("PATH|HOME|SHELL|USER|LOGNAME|HOSTNAME|MAIL|EDITOR|VISUAL|PAGER")
"""These describe the user and the machine, so the check of a fix does not compare them."""
_OF_A_TOOL: Final = re.compile(
    r"(PY|RB|NOD|GO|J)ENV_(DIR|HOOK_PATH|ROOT|SHELL|VERSION)|PYENV_VIRTUAL(_ENV|ENV_INIT)"
    r"|VIRTUAL_ENV(_PROMPT)?|UV|UV_RUN_RECURSION_DEPTH|NVM_(BIN|CD_FLAGS|DIR|INC)|_CE_(CONDA|M)"
    r"|CONDA_(DEFAULT_ENV|EXE|PREFIX(_\d+)?|PROMPT_MODIFIER|PYTHON_EXE|SHLVL)"
    r"|DIRENV_(DIFF|DIR|FILE|WATCHES)|__MISE_\w+|MISE_SHELL|STARSHIP_(SESSION_KEY|SHELL)"
    r"|(ALACRITTY|GNOME_TERMINAL|ITERM|KITTY|KONSOLE|WEZTERM|ZELLIJ)_\w+|ZELLIJ"
    r"|WT_(PROFILE_ID|SESSION)|WSL_INTEROP|WAYLAND_DISPLAY|XAUTHORITY"
)
"""Terminals and version managers keep their own state in these. At most they choose a program, as PATH
does, so the check of a fix does not compare them either."""
_PUBLIC: Final = re.compile(
    f"{_OF_THE_USER.pattern}|TZ|LANG|LANGUAGE|CI"
    "|LC_(ALL|COLLATE|CTYPE|MESSAGES|MONETARY|NUMERIC|TIME)"
)
"""The variables whose values are stored."""
_OF_A_RUNTIME: Final = re.compile(
    "LD_.*|.*SAN_OPTIONS|PYTHONPATH|NODE_(PATH|OPTIONS)|CLASSPATH"
    "|JAVA_TOOL_OPTIONS|GODEBUG|RUST_LOG"
)
"""A program reads these although its source does not name them."""
_SOURCE_BYTES_MAX: Final = 1 << 20
_Name = Annotated[str, Meta(pattern=r"^[^=\x00]+$")]


class Shell(Struct, frozen=True, kw_only=True):
    """The contents of `shell.json`."""

    lengths: dict[_Name, Annotated[int, Meta(ge=0, le=1 << 17)]]
    values: dict[str, Annotated[str, Meta(pattern=r"^[^\x00]*$")]]
    files: list[str]
    """The programs and the source files that the run is known to have used."""
    hashes: dict[str, int] = {}
    """Versions up to 0.7.0 stored none."""


class Restored(NamedTuple):
    """The environment of a replay."""

    variables: dict[str, str]
    changes: Mapping[str, list[str]] = {}
    """The names of the variables that differ from this shell's or from the run's, by how they do."""
    fillers: frozenset[str] = frozenset()
    """The variables that only take the place of missing ones."""

    def remark(self, most: int | None = None) -> str:
        """Describe the changes, with at most so many names of each kind."""
        return "; ".join(
            f"{how}: {', '.join(names[:most])}"
            + (f" and {len(names) - most} more" if most and len(names) > most else "")
            for how, names in self.changes.items()
        )


def shell_of(variables: Mapping[str, str], files: Iterable[str]) -> Shell:
    """Describe the environment of a run."""
    return Shell(
        lengths={n: len(os.fsencode(text)) for n, text in variables.items() if n.isprintable()},
        values={
            n: text for n, text in variables.items() if _PUBLIC.fullmatch(n) and text.isascii()
        },
        files=sorted(set(files)),
        hashes={
            n: zlib.crc32(os.fsencode(text)) & 0xFFFF
            for n, text in variables.items()
            if n.isprintable() and not may_hold_secret(n, text)
        },
    )


def restored(shell: Shell, own: Mapping[str, str]) -> Restored:
    """Return the variables that come closest to those of a run, given this shell's `own`."""
    variables, missing = dict[str, str](), []
    for name, length in shell.lengths.items():
        if _is_usable(shell, name, own):
            variables[name] = shell.values[name]
        elif name in own:
            variables[name] = own[name]
        else:
            missing.append(name)
            free = (name[:-1] + last for last in "_zyxwvutsrqponmlkjihgfedcba9876543210")
            taken = {*variables, *shell.lengths, *own}
            variables[next((n for n in free if n not in taken), f"{name}_")] = "x" * length
    added = [name for name in own if name not in shell.lengths]
    left_out = unnamed_additions(shell, own)
    variables |= {n: own[n] for n in added if n not in left_out}
    parts = {
        "left out": left_out,
        "taken from the run": [n for n in own if variables.get(n, own[n]) != own[n]],
        "not set in this shell": missing,
    }
    changes = {how: names for how, names in parts.items() if names}
    fillers = variables.keys() - {*own, *shell.lengths}
    return Restored(variables, changes, frozenset(fillers))


def unnamed_additions(shell: Shell, own: Mapping[str, str]) -> list[str]:
    """Return the variables that the run lacked, and that neither its sources name nor a runtime reads."""
    added = [name for name in own if name not in shell.lengths]
    words = _words_in(shell.files) if added else set()
    return [name for name in added if name not in words and not _OF_A_RUNTIME.fullmatch(name)]


def unlike_the_run(shell: Shell, own: Mapping[str, str]) -> list[str]:
    """Return the variables that are known to differ, with those that the sources name first."""
    now, words = shell_of(own, ()), _words_in(shell.files)

    def differs(name: str) -> bool:
        has_other_value = name in shell.hashes and shell.hashes[name] != now.hashes.get(name)
        return has_other_value or shell.lengths.get(name) != now.lengths.get(name)

    # A new variable counts too, because a library or a compiled program may read it.
    names = [n for n in shell.lengths | now.lengths if not _OF_THE_USER.fullmatch(n)]
    names = [n for n in names if not _OF_A_TOOL.fullmatch(n)]
    return sorted(filter(differs, names), key=lambda name: name not in words)


def _is_usable(shell: Shell, name: str, own: Mapping[str, str]) -> bool:
    """Return whether a stored value works here. PATH must not undo the choice of another version."""
    if name not in shell.values or not _PUBLIC.fullmatch(name):
        return False
    value = shell.values[name]
    if name == "PATH" and value != own.get(name):
        return all(
            _program(each, own.get(name)) in {None, _program(each, value)}
            for each in {Path(file).name for file in shell.files}
        )
    return name not in {"HOME", "SHELL"} or os.access(value, os.X_OK)


def _program(name: str, path: str | None) -> Path | None:
    found = shutil.which(name, path=path)
    return None if found is None else Path(found).parent.resolve()


def _words_in(files: Iterable[str]) -> set[str]:
    """Return the words of the source files, among which are the variables that they read."""
    words = set()
    for path in map(Path, files):
        with suppress(OSError):  # the comparison of the two runs reports a missing file
            is_small = path.is_file() and path.stat().st_size <= _SOURCE_BYTES_MAX
            if is_small and b"\0" not in (text := path.read_bytes()):
                words.update(re.findall(r"\w+", text.decode(errors="replace")))
    return words
