"""Decide causal consistency by checking each operation as a transaction of its own."""

from collections.abc import Callable, Iterator, Sequence
from typing import Final

lazy from gong.checker.causal.explain import Explainer
lazy from gong.checker.causal.sessions import INITIAL, Sessions
lazy from gong.checker.counterexamples import worded
lazy from gong.checker.errors import UnsupportedError
lazy from gong.checker.explain.wording.timeline import place
lazy from gong.checker.guarantees.tally import Tally
lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.search.prepare import validate_against_model
lazy from gong.checker.model import CAUSAL, Model
lazy from gong.checker.models.built_in import is_built_in
lazy from gong.checker.transactions.found import Proof
lazy from gong.checker.transactions.graph import RW
lazy from gong.checker.transactions.rw_register import causal_violation
lazy from gong.checker.verdict import Counterexample, Linearizable, Verdict
lazy from gong.history import History, Operation
lazy from gong.history.operation import TRANSACTION
lazy from gong.plurals import count_of

_SCOPE: Final = (
    "Causal consistency allows stale reads, so this does not show that writes reach other sessions."
)


def check_causal(
    operations: Sequence[Operation], model: Model, engine: str, linearize: Callable[[], Verdict]
) -> Verdict:
    """Check a history of registers. `linearize` checks whether it is linearizable.

    Raises:
        OperationError: an operation does not fit the model.
        UnsupportedError: the model is a subclass, whose operations may mean something else.
    """
    if not is_built_in(model):
        raise UnsupportedError("only the built-in registers and kv can check causal consistency")
    validate_against_model(operations, model)
    sessions, tally = Sessions(operations, model), Tally()
    seen = {read: source for read, source in sessions.sources.items() if source != INITIAL}
    session = sessions.session
    tally.add("checked", len(sessions.sources) + len(sessions.unwritten))
    tally.add("from_another_session", sum(session[r] != session[w] for r, w in seen.items()))
    tally.add("ambiguous", len(sessions.unchecked))
    tally.summarize("Reads", "checked", "from_another_session", "ambiguous")
    if (found := _violation(sessions, model, engine)) is not None:
        assert found.details is not None
        tally.counts[found.details.anomaly], tally.examples[found.details.anomaly] = 1, found
    elif sessions.unchecked:
        if sessions.follows_real_time and isinstance(linearize(), Linearizable):
            tally.summary.append("The history is linearizable, which implies causal consistency.")
        else:
            tally.cannot_pass(None, _why_ambiguous(sessions))
    elif not seen:
        tally.lacks(None, "no read returned a written value, so the history proves nothing")
    else:
        tally.summary.append(_SCOPE)
    return tally.verdict(CAUSAL, len(set(sessions.keys)))


def _violation(sessions: Sessions, model: Model, engine: str) -> Counterexample | None:
    if sessions.unwritten:
        read = sessions.unwritten[0]
        return worded(sessions.operations[read], lambda: Explainer(sessions, model).unwritten(read))
    if not sessions.sources:
        return None
    found = causal_violation(History(operations=[*_transactions(sessions)]), engine)
    if found is None:
        return None
    proof = found.examples[0]
    assert isinstance(proof, Proof), f"{found.name} needs a transaction of several operations"
    last = max(edge.source for edge in proof.cycles[0])
    return worded(sessions.operations[last], lambda: _explained(proof, Explainer(sessions, model)))


def _explained(proof: Proof, explainer: Explainer) -> Counterexample:
    missed = [(e.target, e.source) for cycle in proof.cycles for e in cycle if e.kind == RW]
    if not missed:
        return explainer.cycle(proof.cycles[0][0].source)
    return explainer.missed_writes(missed, [edge.source for edge in proof.cycles[-1]])


def _transactions(sessions: Sessions) -> Iterator[Operation]:
    """Yield a transaction for each operation. A write writes its own position, which is unique."""
    numbers = {key: number for number, key in enumerate(dict.fromkeys(sessions.keys))}
    for at, operation in enumerate(watched(sessions.operations)):
        key, source = numbers[sessions.keys[at]], sessions.sources.get(at)
        steps = [] if source is None else [["r", key, None if source == INITIAL else source]]
        if sessions.writes[at]:
            steps.append(["w", key, at])
        is_ok = sessions.is_ok(at)
        yield Operation(
            index=at, process=sessions.session[at], f=TRANSACTION, value=steps,
            output=steps if is_ok else None, outcome=operation.outcome, call=2 * at,
            return_=2 * at + 1 if is_ok else None, call_time=at, return_time=at if is_ok else None,
        )  # fmt: skip


def _why_ambiguous(sessions: Sessions) -> str:
    at, why = next(iter(sessions.unchecked.items()))
    first = sessions.operations[at]
    count = count_of(len(sessions.unchecked), "operation")
    return (
        f"no violation was found, but {count} could not be checked, such as the {first.f} at "
        f"{place(first)}: {why}. Use only reads and writes, and write each value once"
    )
