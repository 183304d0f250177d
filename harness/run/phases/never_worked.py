"""Notice an operation that has never worked. Nothing then shows that its client is right.

Such a run is undecided whatever follows. Going on would waste time, and the final reads and the probes
would blame the servers for the same errors. An operation that has failed only since the first fault is
another matter, because the fault may be the cause.
"""

from collections.abc import Callable
from dataclasses import dataclass
from functools import cache
from typing import Final

from gong.harness.cluster.interface import MISREADINGS
from gong.harness.formatting.plurals import count_of
from gong.history import MISMATCH, Info, Ok, Response

_ATTEMPTS_MIN: Final = 10
"""With fewer attempts, the load goes on."""
_ATTEMPTS_AT_END_MIN: Final = 3
"""With fewer attempts, the final reads get their chance."""
_MISREAD_S: Final = 3.0
"""A client may also misread the errors of a server that is starting. This is a guess at how much
longer than other operations one may need for its first success."""
_ELECTION_S: Final = 15.0
"""A cluster that serves reads may take this long to elect its first leader. It is a guess."""


@dataclass(slots=True, kw_only=True)
class _Failing:
    """The attempts of an operation that has not succeeded yet."""

    since: float
    precedes_faults: bool
    attempts: int = 0
    is_misread: bool = True
    """Whether the client has raised one of `MISREADINGS` each time."""
    is_refused: bool = False
    """Whether any error was definite. The adapter expects those, so they may be the right response."""
    error: str = ""


class FirstSuccesses:
    """Follows each kind of operation until it has succeeded once."""

    def __init__(self, worked: set[str], is_predicted: Callable[[str], bool]) -> None:
        """Several loads on one system share `worked`, the operations that have succeeded.

        `is_predicted` says whether the model has the latest error of an operation too. A reward
        may need many purchases first. It is asked once, just before the client would be blamed.
        """
        self._worked = worked
        self._is_predicted = cache(is_predicted)
        self._failing: dict[str, _Failing] = {}

    def add(
        self,
        f: str,
        response: Response,
        error: BaseException | None,
        *,
        now: float,
        has_faults: bool,
        describe: Callable[[BaseException], str],
    ) -> None:
        """Count a response. `error` is what the client has raised, and `describe` adds its line."""
        if f in self._worked:
            return
        if isinstance(response, Ok) or response.error == MISMATCH:
            self._worked.add(f)
            self._failing.pop(f, None)
            return
        failing = self._failing.setdefault(f, _Failing(since=now, precedes_faults=not has_faults))
        failing.attempts += 1
        failing.is_refused |= not isinstance(response, Info)
        is_misread = isinstance(response, Info) and isinstance(error, MISREADINGS)
        # A fault makes every operation fail in other ways too.
        if not (has_faults and failing.precedes_faults):
            failing.is_misread &= is_misread
            failing.error = describe(error) if error else str(response.error)

    def hopeless(self, now: float) -> str | None:
        """Describe an operation for which the load need not go on, because only others are served."""
        for f, failing in self._failing.items() if self._worked else ():
            patience_s = _MISREAD_S if failing.is_misread else _ELECTION_S
            has_lasted = failing.attempts >= _ATTEMPTS_MIN and now - failing.since >= patience_s
            is_suspect = has_lasted and failing.precedes_faults and not failing.is_refused
            if is_suspect and not self._is_predicted(f):
                return self._describe(f)
        return None

    def after_load(self, is_read: Callable[[str], bool]) -> str | None:
        """Describe an operation that has never worked, if the final reads cannot be trusted."""
        for f, failing in self._failing.items():
            is_regular = failing.precedes_faults and failing.attempts >= _ATTEMPTS_AT_END_MIN
            if is_regular and (failing.is_misread or is_read(f)) and not self._is_predicted(f):
                return self._describe(f)
        return None

    def misread(self, f: str, now: float) -> str | None:
        """Describe a final read that the load has not sent, if its client keeps misreading."""
        failing = self._failing.get(f)
        is_suspect = failing and failing.is_misread and now - failing.since >= _MISREAD_S
        if is_suspect and not self._is_predicted(f):
            return self._describe(f)
        return None

    def _describe(self, f: str) -> str:
        failing = self._failing[f]
        return (
            f"{f} has never worked: {count_of(failing.attempts, 'attempt')} failed, with errors "
            f"such as {failing.error:.400}"
        )
