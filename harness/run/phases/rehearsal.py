"""Try the parts of a user's workload that run last on the beginning of its history, to find their bugs.

An invariant may need the final reads, and a model may get a state that no correct order has, so most
exceptions prove nothing yet. These kinds do:

- A misspelt name is a bug in whichever history it shows.
- An invariant that raises before it has seen anything that can still change will do so again.
- If no order of the operations gets past a model's exceptions, the final check will find none either.

`gong.harness.run.early_mistakes` calls this module in a process of its own.
"""

from collections import UserList, defaultdict
from collections.abc import Callable, Hashable, Iterator, Sequence
from copy import deepcopy
from functools import partial
from inspect import isfunction
from math import inf
from traceback import walk_tb
from types import ModuleType
from typing import Any, Final

from gong.checker import ILLEGAL, Action, CheckerError, GuaranteeModel, Model
from gong.checker.errors import VariantError
from gong.checker.input.keys import with_keys_for
from gong.checker.models.built_in import is_built_in
from gong.checker.support.user_code import place_in_user_code
from gong.harness.run.checks.invariants import findings_of, name_of
from gong.harness.run.phases.confinement import Abandoned, Confinement, is_constant
from gong.harness.user_code import assigned_globals, with_place
from gong.harness.workloads import Request, Workload
from gong.harness.workloads.custom import model_of
from gong.harness.workloads.effects import Effects
from gong.harness.workloads.workload import Invariant, given_final
from gong.history import History, Operation, Outcome

_STEPS_MAX: Final = 2_000
"""The steps of a model for one object. A usual history needs a few for each operation."""

type _Try = Callable[[History, Confinement], Sequence[Request] | None]


def parts_of(workload: Workload, *, is_linearizable: bool) -> list[tuple[str, _Try]]:
    """Return the words for each part that the user has written, and the function that tries it."""
    parts: list[tuple[str, _Try]] = []
    if callable(final := given_final(workload)):
        parts.append(("the function for the final reads", partial(_list, final)))
    own = (each for each in workload.invariants if not isinstance(each, Effects))
    parts += ((f"the invariant {name_of(each)}", partial(_check, each)) for each in own)
    model = model_of(workload)
    if model is not None and not (is_built_in(model) or isinstance(model, GuaranteeModel)):
        parts.append((f"the model {model.name}", partial(_replay, model, is_linearizable)))
    return parts


def rehearse(parts: Sequence[tuple[str, _Try]], history: History) -> Iterator[str | Request]:
    """Describe the bugs that the beginning of a history shows, and yield the final reads for it."""
    for words, call in parts:
        confinement = Confinement()
        try:
            with confinement.watching():
                requests = call(history, confinement)
        except Abandoned, RecursionError, MemoryError, VariantError:
            continue
        except (Exception, SystemExit) as error:
            cause = _cause_of(error)
            is_tentative = confinement.is_tentative or confinement.has_used_variables()
            if confinement.is_abandoned or (is_tentative and not _is_misspelling(cause)):
                continue
            is_of_checker = isinstance(error, CheckerError) and not place_in_user_code(cause)
            yield str(error) if is_of_checker else f"{words} raised {with_place(cause)}"
        else:
            if not (confinement.is_abandoned or confinement.has_used_variables()):
                yield from requests or ()


def _cause_of(error: BaseException) -> BaseException:
    return (isinstance(error, CheckerError) and error.__cause__) or error


def _is_misspelling(error: BaseException) -> bool:
    """Return whether the code has used a name that does not exist, and never will."""
    code = [*walk_tb(error.__traceback__)][-1][0].f_code
    is_assigned = isinstance(error, NameError) and error.name in assigned_globals(code.co_filename)
    return _is_unknown_name(error) and not is_assigned


def _is_unknown_name(error: BaseException) -> bool:
    if type(error) is NameError:  # a variable of an enclosing function may only lack its value
        return error.name in [*walk_tb(error.__traceback__)][-1][0].f_code.co_names
    if not isinstance(error, AttributeError):
        return False
    is_gong = isinstance(error.obj, ModuleType) and error.obj.__name__ == "gong"
    is_value = isinstance(error.obj, Action | History | Operation | Outcome)
    return is_gong or is_value or error.obj is Outcome


def _list(final: Callable[..., Any], history: History, confinement: Confinement) -> list[Request]:
    confinement.is_tentative = True  # the load may use further keys
    keys = [each.key for each in history.operations if each.key is not None]
    reads = final((*dict.fromkeys(keys),))
    listed = [reads] if isinstance(reads, Request) else [*reads]
    return [each for each in listed if isinstance(each, Request)]


def _replay(
    model: Model,
    is_linearizable: bool,
    history: History,
    confinement: Confinement,
) -> None:
    """Raise an exception of the model that no order of some object's operations avoids."""
    confinement.is_tentative = True
    operations = [*with_keys_for(history, model).operations]
    model, objects = model.reading(operations), defaultdict[Hashable, list[Operation]](list)
    for each in operations:
        if each.outcome is not Outcome.FAILED:
            objects[model.partition(each)].append(each)
    for each_object in objects.values():
        errors: list[BaseException] = []
        is_blocked = _has_no_order(model, each_object, errors)
        if errors and is_blocked and is_linearizable:
            confinement.is_tentative = False
            raise errors[0]
        if misspelt := [each for each in errors if _is_unknown_name(_cause_of(each))]:
            raise misspelt[0]


def _has_no_order(model: Model, operations: list[Operation], errors: list[BaseException]) -> bool:
    """Search depth first, until a request in flight could come next. Exceptions are dead ends."""
    in_flight = min((each.call for each in operations if each.return_time is None), default=inf)
    ended = [each for each in operations if each.return_time is not None]
    ends = [inf if each.return_ is None else each.return_ for each in ended]
    # The order of the responses is the best guess, and the stack takes the last entry first.
    stack = [(model.initial, (*sorted(range(len(ended)), key=ends.__getitem__, reverse=True),))]
    seen, steps = {*stack}, 0
    while stack and steps < _STEPS_MAX:
        state, rest = stack.pop()
        if not rest or (deadline := ends[rest[-1]]) >= in_flight:
            return False
        for index in (each for each in rest if ended[each].call < deadline):
            steps += 1
            try:
                after = model.after(state, model.action(ended[index]))
            except VariantError:
                raise
            except Exception as error:
                errors.append(error)
                continue
            following = after, (*(each for each in rest if each != index),)
            if after is not ILLEGAL and following not in seen:
                seen.add(following)
                stack.append(following)
    return not stack


def _check(invariant: Invariant, history: History, confinement: Confinement) -> None:
    confinement.is_tentative = not (isfunction(invariant) and is_constant(invariant))
    beginning: Any = _Beginning(history, confinement)
    for _ in findings_of(invariant, beginning):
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
