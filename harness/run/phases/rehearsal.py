"""Try the parts of a user's workload that run last on the beginning of its history, to find their bugs.

A model is not tried, because it cannot be confined, and a slow one would hold up the load. An invariant may
need the final reads, so most exceptions prove nothing yet. Two kinds do:

- A misspelt name is a bug in whichever history it shows.
- An invariant that raises before it has seen anything that can still change will do so again.
"""

from collections import UserList
from collections.abc import Callable, Collection, Iterator
from copy import deepcopy
from functools import partial
from inspect import isfunction
from traceback import walk_tb
from types import ModuleType
from typing import Any, Final

from gong.harness.run.checks.invariants import findings_of, name_of
from gong.harness.run.phases.confinement import Abandoned, Confinement
from gong.harness.user_code import assigned_globals, with_place
from gong.harness.workloads import Request, Workload
from gong.harness.workloads.custom import lacking_method
from gong.harness.workloads.order import requests_of
from gong.harness.workloads.workload import Invariant, given_final
from gong.history import History, HistoryError, Operation, Outcome

_AFTER_RESPONSES: Final = frozenset({1, 4, 16, 64, 256})
"""Later rehearsals would reach further branches, but would pause the load for too long."""


class Rehearsals:
    """Counts the responses of one load, and rehearses after some of the first ones."""

    def __init__(
        self,
        workload: Workload,
        methods: Collection[str],
        history: Callable[[], History],
        keys: Callable[[], tuple[Any, ...]],
    ) -> None:
        """`workload` is as the user has written it. The functions return what exists so far."""
        self._workload, self._methods, self._history, self._keys = workload, methods, history, keys
        self._responses = 0

    def after_response(self) -> str | None:
        """Describe a bug in the workload, if a rehearsal is due and shows one."""
        self._responses += 1
        if self._responses not in _AFTER_RESPONSES:
            return None
        has_own = any(map(isfunction, self._workload.invariants))  # only those can be confined
        try:
            history = self._history() if has_own else History(operations=[])
        except HistoryError:  # a client's thread is writing a line
            return None
        return next(bugs_in(self._workload, history, self._methods, self._keys()), None)


def bugs_in(
    workload: Workload, history: History, methods: Collection[str], keys: tuple[Any, ...]
) -> Iterator[str]:
    """Describe the bugs that the beginning of a history shows, in the words of the final check."""
    requests = [*requests_of(final := given_final(workload))]
    if callable(final):
        yield from _bug("the function for the final reads", partial(_list, final, keys, requests))
    for request in requests:
        if problem := lacking_method(request, methods, workload.file):
            yield problem
    for invariant in workload.invariants:
        yield from _bug(f"the invariant {name_of(invariant)}", partial(_check, invariant, history))


def _bug(part: str, call: Callable[[Confinement], None]) -> Iterator[str]:
    confinement = Confinement()
    try:
        with confinement.limiting_lines():
            call(confinement)
    except Abandoned, RecursionError, MemoryError:
        return
    except (Exception, SystemExit) as error:
        is_certain = not confinement.is_tentative or _is_misspelling(error)
        if is_certain and not confinement.is_abandoned:
            yield f"{part} raised {with_place(error)}"


def _is_misspelling(error: BaseException) -> bool:
    """Return whether the code has used a name that does not exist, and never will."""
    if type(error) is NameError:
        code = [*walk_tb(error.__traceback__)][-1][0].f_code
        return error.name in {*code.co_names} - assigned_globals(code.co_filename)
    if not isinstance(error, AttributeError):
        return False
    is_gong = isinstance(error.obj, ModuleType) and error.obj.__name__ == "gong"
    is_value = isinstance(error.obj, History | Operation | Outcome)
    return is_gong or is_value or error.obj is Outcome


def _list(
    final: object, keys: tuple[Any, ...], requests: list[Request], confinement: Confinement
) -> None:
    """Add what the function for the final reads returns to `requests`."""
    confinement.is_tentative = True  # the load may use further keys
    reads = confinement.copy_of(final)(deepcopy(keys))
    listed = [reads] if isinstance(reads, Request) else [*reads]
    requests += (each for each in listed if isinstance(each, Request))


def _check(invariant: Invariant, history: History, confinement: Confinement) -> None:
    function = confinement.copy_of(invariant)
    beginning: Any = _Beginning(history, confinement)
    for _ in findings_of(function, beginning):
        pass


class _Beginning:
    """Stands for a history that will grow, and notes each look at what may still change."""

    def __init__(self, history: History, confinement: Confinement) -> None:
        self._history, self._confinement = history, confinement
        self.operations = _Operations(deepcopy([*history.operations]), confinement)

    def __getattr__(self, name: str) -> object:
        self._confinement.is_tentative = True
        return getattr(self._history, name)


class _Operations(UserList[Operation]):
    """Only an iteration over the operations that have responses is not tentative."""

    def __init__(self, operations: list[Operation], confinement: Confinement | None = None) -> None:
        self._operations, self._confinement = operations, confinement or Confinement()

    @property
    def data(self) -> list[Operation]:  # type: ignore[override]  # nothing assigns it
        self._confinement.is_tentative = True
        return self._operations

    def __iter__(self) -> Iterator[Operation]:
        for operation in self._operations:
            self._confinement.is_tentative |= operation.return_time is None
            yield operation
        self._confinement.is_tentative = True
