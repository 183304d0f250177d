"""A case: a small system, what is wrong or unusual about it, and how gong is asked to test it."""

import shlex
from dataclasses import dataclass, fields

KINDS = ("adapter", "stack", "source", "images", "templates", "maelstrom")
COMPOSED = ("source", "images", "templates")
"""The kinds that have a Compose file."""
MODES = ("run", "search", "fix")
DISK_FAULTS = ("power-cut", "torn-write", "crash-points", "disk-", "sole-witness")
"""The beginnings of their names."""
STARTS = ("command", "python", "pytest")
WITH_TEST_FILE = ("adapter", "stack", "source", "images")
"""The kinds that `gong.run` and pytest can start too."""
BUSY = ("spin", "poll")
"""The behaviours that loop forever, without and with system calls."""


@dataclass(frozen=True, kw_only=True)
class Case:
    """Every system is the store of `project/store.py`: a `front` that forwards requests to a `back`."""

    kind: str = "adapter"
    mode: str = "run"
    """One of `MODES`, where a search has one run, or else one of these, which depend on real time:
    "long-search", "real-time", and "interrupted" or "killed" for a search that gets a signal."""
    start: str = "command"
    """One of `STARTS`. Only the command has other modes than "run"."""
    cache: str = ""
    """With "empty" or "full", the runs of a stack share its migrations. A full cache has those of the
    correct system."""
    seed: int = 1
    workload: str = "orders"
    """The name of a built-in one, or one of those in `project/definition.py`."""
    nodes: int = 2
    """An adapter or a Maelstrom test with one node has no `front`."""
    faults: tuple[str, ...] = ()
    """`front` and `back` stand for the names of the roles. "own" is a fault that the test defines."""
    is_busy: bool = False
    """Whether the run has more requests and more keys, and lets gong choose the lengths of faults."""
    commands: tuple[str, ...] = ()
    """The prefixes of a template's commands."""
    bug: bool = False
    """Whether the store drops writes. The first run of the check of a fix always has this bug."""
    bug_in: str = ""
    """What switches the bug on: by default the code, or else a new "migration" or the "set-up"."""

    victim: str = ""
    """Who is sabotaged: "front", "back", "test", "command" or "fault"."""
    step: str = ""
    behaviour: str = ""
    onset: str = "start"
    """"start", "late", "restart", "once", or "some-runs"."""

    writers: tuple[str, ...] = ()
    """Who tries to change the user's files, each as VICTIM.STEP."""
    secrets: tuple[str, ...] = ()
    """The places that are given a secret. Every program then repeats them, with escape codes."""

    changes: tuple[str, ...] = ()
    """What must make no difference, each as NAME or NAME:VALUE."""

    def change(self, name, default=None):
        """Return the value of a change, which is True if it has none."""
        for each in self.changes:
            if each.partition(":")[0] == name:
                return each.partition(":")[2] or True
        return default

    def __str__(self):
        values = ((each.name, getattr(self, each.name), each.default) for each in fields(self))
        return shlex.join(
            f"{name}={','.join(value) if isinstance(value, tuple) else value}"
            for name, value, default in values
            if value != default or name == "kind"
        )

    @classmethod
    def parse(cls, text):
        """Undo `str`."""
        readers = {
            tuple: lambda value: tuple(value.split(",")),
            bool: lambda value: value == "True",
            int: int,
            str: str,
        }
        pairs = (word.split("=", 1) for word in shlex.split(text))
        return cls(**{name: readers[type(getattr(cls, name))](value) for name, value in pairs})
