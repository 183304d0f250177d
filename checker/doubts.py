"""The named reasons for which a history that has its guarantee still does not pass.

A doubt exists if the system could be broken in the way that the check is meant to find, and the verdict
would not show it. It makes the outcome undecided, unless the user accepts it by its name.
"""

from dataclasses import dataclass
from enum import StrEnum
from typing import Final


class DoubtKind(StrEnum):
    """The names of the doubts, which `--known-failure` accepts."""

    NO_SUCCESS = "no success"
    """One kind of operation never succeeded, in enough attempts to exclude chance."""
    NO_RESULT = "no result"
    """No result in the history could have been wrong."""
    BLIND_MODEL = "blind model"
    """The user's model rejects nothing that gong has tried."""
    UNCHECKED_RESULT = "unchecked result"
    """Results were not compared, for example because the method of a class that is the model has none."""
    UNCHECKED_CALL = "unchecked call"
    """A test called an operation of a recorded client, and the model does not have it."""
    DROPPED_CLIENT = "dropped client"
    """The model knows none of the operations of a process, so they were left out."""
    NOT_FOUND = "not found"
    """A response such as "not found" or "empty" is a violation if it means what it says."""
    LOST_DATA = "lost data"
    """The last reads miss acknowledged writes, under a guarantee that allows stale reads."""
    FOREIGN_RELEASE = "foreign release"
    """A lock is violated if only the process that holds it may release it."""
    UNCLEAR_KEYS = "unclear keys"
    """The history does not say clearly to which object its operations belong."""
    UNRELIABLE_TIMES = "unreliable times"
    """The times cannot show which operations came first."""
    TRUNCATED_FILE = "truncated file"
    """The end of the file is missing."""
    AMBIGUOUS_ZERO = "ambiguous zero"
    """A read of 0 in Plume's format may have seen a write, or the initial value."""
    SHARED_STATE = "shared state"
    """In a simulation of your program, state survives a crash or never reaches the host that reads it."""


_SUSPECTED: Final = frozenset({DoubtKind.NOT_FOUND, DoubtKind.LOST_DATA, DoubtKind.FOREIGN_RELEASE})


@dataclass(frozen=True, slots=True)
class Doubt:
    """One reason to distrust a verdict."""

    kind: DoubtKind
    text: str
    """What gong saw, and where to look. It has no full stop, and does not say how to accept it."""
    subject: str = ""
    """What distinguishes doubts of one kind, such as the name of an operation."""
    invalidates: bool = False
    """Whether its cause could also produce a false violation, so that it outranks one."""

    @property
    def is_suspected_defect(self) -> bool:
        """Whether gong saw signs of a defect. Otherwise it is a gap, which another history may close."""
        return self.kind in _SUSPECTED
