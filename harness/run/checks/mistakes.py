"""Find mistakes in a test that raise no exception, but cause a false violation or an empty pass.

Each rule needs evidence from the user's code, so that it cannot hide a real violation.
"""

import ast
from collections.abc import Hashable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from difflib import get_close_matches
from functools import cache
from itertools import chain
from typing import Final

from msgspec import structs

from gong.checker import ILLEGAL, UNKNOWN, Action, GuaranteeModel, Model, Valid
from gong.checker.model import as_written, defines
from gong.checker.models.built_in import is_built_in
from gong.checker.models.names import PUTS
from gong.checker.support.user_code import place_at, place_of_definition
from gong.findings import Kind
from gong.harness.adapters.embedded_host import source_of
from gong.harness.adapters.json_lines import JsonLinesClient
from gong.harness.cluster.clients import READS
from gong.harness.cluster.interface import DEFECTS
from gong.harness.errors import Mistake, NeverHealthy, UnfitWorkload, UserCodeError
from gong.harness.run.checks.invariants import check_invariants
from gong.harness.run.observations import ClientOutline
from gong.harness.user_code import compared_strings, syntax_at, syntax_of
from gong.harness.workloads.workload import Invariant
from gong.history import History, Outcome

UPDATES: Final = PUTS | {"acquire", "release", "add", "append", "delete", "broadcast"}
"""The operations that need no result."""
_PROBED_MAX: Final = 500
"""The number of operations on which a model is tried. A mistake usually affects all of a kind."""
_RECHECK_S: Final = 30.0


class _AnyResult:
    """Equals whatever result a check expects, but is distinct from all others in a set."""

    __hash__ = object.__hash__

    def __eq__(self, other: object) -> bool:
        return other is not UNKNOWN and other is not None and other is not False


def outline_of(client: object) -> ClientOutline:
    """Return what the checks need to know about a client, which ends with its run."""
    names = [name for name in dir(client) if not name.startswith("__")]
    if isinstance(client, JsonLinesClient):
        return {**dict.fromkeys(names), **client.__sources__}
    return {name: source_of(getattr(type(client), name, None)) for name in names}


def find_mistake(
    history: History,
    client: ClientOutline,
    model: object,
    invariants: Sequence[Invariant],
    *,
    is_violated: bool,
) -> str | None:
    """Describe a mistake that makes the verdict worthless. `model` is that of a user's workload."""
    void = _without_return(history, client) if is_violated else {}
    has_model = model is not None or not invariants  # otherwise a name such as `poll` means nothing
    rules: list[Iterator[str]] = [(void[f] for f in void if has_model and f in READS)]
    if (
        isinstance(model, Model)
        and not is_built_in(model)
        and not isinstance(model, GuaranteeModel)
    ):
        rules.append(_of_model(model, history, void))
        if is_violated:
            rules.append(_misspelled(model, history, client))
        # The checker refuses this mistake instead of reporting a violation, but cannot name the client.
        rules.append(_numbers_as_text(model, history, client))
    return next(chain(*rules, _of_invariants(invariants, history, void)), None)


def _without_return(history: History, client: ClientOutline) -> dict[str, str]:
    """Return a message for each operation whose method cannot return a result."""
    served = {o.f for o in history.operations if o.outcome is Outcome.OK} - UPDATES
    return {f: text for f in sorted(served) if (text := missing_return(f, client))}


def missing_return(f: str, client: ClientOutline) -> str | None:
    """Describe the method of an operation, if it cannot return a result."""
    source = client.get(f)
    syntax = syntax_at(*source) if source else None
    if source is None or not isinstance(syntax, ast.FunctionDef | ast.AsyncFunctionDef):
        return None
    if any(isinstance(node, ast.Return) and node.value for node in ast.walk(syntax)):
        return None
    place = place_at(*source[:2])
    return f"the check needs the result of {f}, but the client's method has no `return` ({place})"


def kind_of_problem(error: BaseException) -> Kind:
    """Return the kind of finding for an error that has ended a run."""
    if isinstance(error, Mistake) or isinstance(error.__cause__, DEFECTS):
        return Kind.MISTAKE
    if isinstance(error, UnfitWorkload):
        return Kind.UNFIT_WORKLOAD
    return Kind.NEVER_HEALTHY if isinstance(error, NeverHealthy) else Kind.CUT_SHORT


def _of_invariants(
    invariants: Sequence[Invariant], history: History, void: Mapping[str, str]
) -> Iterator[str]:
    """Yield the missing results without which no invariant would be broken."""

    def hold_without(f: str | None) -> bool:
        operations = [
            structs.replace(o, output=_AnyResult()) if o.f == f and o.outcome is Outcome.OK else o
            for o in history.operations
        ]
        changed = replace(history, operations=operations)
        try:
            return isinstance(check_invariants(changed, invariants, _RECHECK_S), Valid)
        except UserCodeError:  # it need not accept the stand-in, but it has looked at that result
            return f in READS

    if void and invariants and not hold_without(None):
        yield from (void[f] for f in void if hold_without(f))


def _misspelled(model: Model, history: History, client: ClientOutline) -> Iterator[str]:
    """Yield the names in `step` that only resemble an operation which it does not name."""
    compared = dict(compared_strings(model.step, "f"))
    names = {o.f for o in history.operations}
    for name, place in compared.items():
        if name not in names and name not in client and not defines(model, "action"):
            for meant in get_close_matches(name, sorted(names - compared.keys()), cutoff=0.75):
                yield f"the model looks for {name!r} ({place}), but the operation is {meant!r}"


def _numbers_as_text(model: Model, history: History, client: ClientOutline) -> Iterator[str]:
    """Yield the operations that never return a number, but whose text the model accepts as one."""
    numeric = {o.f for o in history.operations if isinstance(o.output, int)}
    for action, state, _ in _replay(model, history):
        if isinstance(text := action.output, str) and action.f not in numeric:
            with suppress(Exception, SystemExit):  # the text or the model may not allow a number
                if _needs(model, state, action, int(text)):
                    source = client.get(action.f)
                    place = f" ({place_at(*source[:2])})" if source else ""
                    yield f"the model expects a number, but {action.f} returned {text!r}{place}"


def _replay(model: Model, history: History) -> Iterator[tuple[Action, object, object]]:
    """Yield the first successful actions, each with the state before it and an older state."""
    states: dict[Hashable, tuple[object, object]] = {}
    for operation in [o for o in history.operations if o.outcome is Outcome.OK][:_PROBED_MAX]:
        with suppress(Exception, SystemExit):  # the check reports the exceptions that matter
            action, part = model.action(operation), model.partition(operation)
            old, state = states.get(part, (model.initial, model.initial))
            if (after := model.after(state, action)) is not ILLEGAL and after != state:
                states[part] = state, after
            yield action, state, old


def _of_model(model: Model, history: History, void: Mapping[str, str]) -> Iterator[str]:
    """Replay the first operations, and try each in an old state too, where it is likely illegal."""
    place = place_of_definition(model.step)
    unknown = {o.f for o in history.operations if o.outcome is Outcome.UNKNOWN}
    for action, state, old in _replay(model, history):
        with suppress(Exception, SystemExit):  # the model need not handle a changed action
            if action.f in void and _needs(model, state, action, _AnyResult()):
                yield void[action.f]
            for each in state, old:
                if problem := _of_step(model, each, action, may_be_unknown=action.f in unknown):
                    yield f"step() of the model {model.name} {problem} ({place})"


def _of_step(model: Model, state: object, action: Action, *, may_be_unknown: bool) -> str | None:
    after, written = model.after(state, action), as_written(model)
    may_be_none = written.initial is None and (
        state is None or _returns_on_purpose(type(written).step)
    )
    if after is None and not may_be_none:
        return f"returned None for {action.f}; every path must return a state or gong.ILLEGAL"
    if after is ILLEGAL:
        if isinstance(action.output, list) and _accepts(model, state, action, tuple(action.output)):
            return f"compares the result of {action.f}, which is a list, with a tuple"
    elif may_be_unknown and after != state and not _accepts(model, state, action, UNKNOWN):
        return f"must accept gong.UNKNOWN as the result of {action.f}"
    return None


def _accepts(model: Model, state: object, action: Action, output: object) -> bool:
    return model.after(state, structs.replace(action, output=output)) is not ILLEGAL


def _needs(model: Model, state: object, action: Action, output: object) -> bool:
    """Return whether an illegal action would be legal with this result."""
    return model.after(state, action) is ILLEGAL and _accepts(model, state, action, output)


@cache
def _returns_on_purpose(step: object) -> bool:
    syntax = syntax_of(step)
    return not isinstance(syntax, ast.FunctionDef) or _always_returns(syntax.body)


def _always_returns(block: Sequence[ast.stmt]) -> bool:
    """Return False if a block ends with a plain statement, or with an `if` that can be skipped."""
    match block:
        case [*_, ast.If(test=test, body=body, orelse=rest)]:
            is_last_operation = not rest and ast.unparse(test).split()[0].endswith(".f")
            is_complete = is_last_operation and isinstance(test, ast.Compare)
            return _always_returns(body) and (is_complete or _always_returns(rest))
        case [*_, ast.Match(cases=cases)]:
            return all(_always_returns(case.body) for case in cases)
        case _:
            return bool(block) and not isinstance(block[-1], ast.Expr | ast.Assign | ast.AugAssign)
