"""After a violation, choose the counterexample that shows the damage best, and count the lost writes.

A check stops at any violation, which is often a stale read although the same bug has also lost data. The
loss is worse, so it becomes the counterexample. A write that was overwritten later leaves no proof of its
loss, and is not counted as lost. Of several proofs the earliest is best, because fewer faults precede it.

The count of lost writes takes linear time, and is never cut short, because the verdict of a run can depend on it.
All other work ends with the allowance that the analyses after a verdict share.
"""

from bisect import bisect_right
from collections.abc import Hashable, Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import groupby
from math import inf
from operator import length_hint
from typing import Any, Final, NamedTuple

lazy from gong.checker.budget import Meter
lazy from gong.checker.explain.diagnosis.case import end, start
lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.explain.wording.timeline import place, where
lazy from gong.checker.follow_up.key_orders.prefixes import last_valid
lazy from gong.checker.follow_up.lost_writes import (
    OPERATIONS_MAX,
    Recovery,
    RegisterHistory,
    holds_values,
    on_key_of,
    with_lost_write,
)
lazy from gong.checker.follow_up.time_allowance import own_allowance
lazy from gong.checker.input.interpretation import interpreted
lazy from gong.checker.input.scope import without_annotations
lazy from gong.checker.limits import LimitReached, limited, spend
lazy from gong.checker.linearizability.shrink.cut_down import cut_down_within
lazy from gong.checker.linearizability.shrink.deletions import apply
lazy from gong.checker.linearizability.shrink.work import Facts, Work
lazy from gong.checker.model import Model, defines
lazy from gong.checker.models.append_list import tokens_of
lazy from gong.checker.models.built_in import is_built_in, traits_of
lazy from gong.checker.models.names import GETS
lazy from gong.checker.models.predicates import Deleted
lazy from gong.checker.support.shrink_steps import Rule, Step
lazy from gong.checker.transactions.parsing import LIST_APPEND, RW_REGISTER, parse
lazy from gong.checker.values import show, token, value_of
lazy from gong.checker.verdict import Counterexample, NotLinearizable
lazy from gong.history import History, Operation, Outcome

_SEARCHED_MAX: Final = 500
"""Searching a string for this many pieces takes about as long as cutting out every piece of one length."""

_ITEMS_PER_WORK: Final = 20

_CUT_SHORT: Final = "No time was left to look for writes that were read but never acknowledged."


class _Loss(NamedTuple):
    """The acknowledged writes that are missing from one key in the end."""

    key: Hashable
    writes: list[Operation]
    """They are in the order of their calls."""
    missed_by: Operation
    """An early read that misses the first of them."""
    last_read: Operation


def with_damage(
    found: Counterexample,
    history: History,
    model: Model,
    recovery: Recovery,
    meter: Meter | None = None,
) -> Counterexample:
    """Return the counterexample of a lost write if there is one, and say how many were lost."""
    meter = meter or own_allowance(len(history.operations))
    found = _earliest(found, history, model, recovery, meter)
    found = with_lost_write(found, history, model, recovery)
    if found.details is None or not counts_losses(model):
        return found
    history = interpreted(history, model)
    # A longer file is checked in less time than it takes to create all of its operations.
    is_whole = len(history.operations) <= OPERATIONS_MAX or recovery.final_reads < inf
    stranded = ""
    if _has_transactions(model):
        operations = history.operations if is_whole else ()
        losses, retracted = _damage_of_transactions(operations, model, recovery)
    else:
        culprit = history.operations[found.culprit]
        operations = history.operations if is_whole else on_key_of(culprit, history, model)
        parts = _by_key(operations, model)
        registers = _registers(parts, history, model)
        losses = list(_losses(parts, registers, recovery))
        retracted = _retracted_writes(parts, registers, recovery)
        stranded = _describe_stranded([*registers.values()], losses, recovery)
        if losses and found.core and found.anomaly in (Anomaly.STALE_READ, Anomaly.NO_VALID_ORDER):
            loss = min(losses, key=lambda each: each.writes[0].call)
            worse = _counterexample_of(loss, parts[loss.key], found, model, meter)
            worse = with_lost_write(worse, history, model, recovery)
            if worse.anomaly is Anomaly.LOST_WRITE:
                found = with_line(worse, _describe_first(found, culprit, worse))
    is_told = found.anomaly is Anomaly.LOST_WRITE and sum(len(each.writes) for each in losses) == 1
    counted = "" if is_told else _describe_count(losses, recovery, is_whole=is_whole)
    lost = [(write, value_of(loss.key)) for loss in losses for write in loss.writes]
    found = replace(found, lost_writes=tuple(sorted(lost, key=lambda each: each[0].index)))
    is_only_loss = recovery.final_reads < inf and not losses
    try:
        with limited(meter):
            unacknowledged = _describe_retracted(retracted, is_only_loss=is_only_loss)
    except LimitReached:
        unacknowledged = _CUT_SHORT
    return with_line(found, " ".join(filter(None, (counted, stranded, unacknowledged))))


def counts_losses(model: Model) -> bool:
    """Return whether the lost writes of this model can be found without a search."""
    return _has_transactions(model) or holds_values(model) or traits_of(model).has_elements


def misses_writes(history: History, model: Model, since: float) -> bool:
    """Return whether the reads after this time miss an acknowledged write on every node.

    Unlike `with_damage`, this does not ask whether the system has had the time to catch up.
    """
    if since == inf or not counts_losses(model):
        return False
    history, recovery = interpreted(history, model), Recovery(final_reads=since)
    if _has_transactions(model):
        losses, _ = _damage_of_transactions(history.operations, model, recovery)
    else:
        parts = _by_key(history.operations, model)
        registers = _registers(parts, history, model)
        if any(each.missed_by(each.last_reads(since)) for each in registers.values()):
            return True
        others = {key: part for key, part in parts.items() if key not in registers}
        losses = [*_losses(others, {}, recovery)]
    return any(each.last_read.call_time > since for each in losses)


def _earliest(
    found: Counterexample, history: History, model: Model, recovery: Recovery, meter: Meter
) -> Counterexample:
    """Return a counterexample that is complete before some faults of `found` begin, if there is one."""
    # The general search, which checks the models of users, names the first proof by itself.
    if not found.core or not is_built_in(model) or defines(model, "partition"):
        return found
    history = interpreted(history, model)
    culprit = history.operations[found.operation]
    begin = min(history.operations[index].call_time for index in found.operations)
    starts = [t for t, _ in recovery.faults if begin < t < (culprit.return_time or -inf)]
    if not starts or meter.is_late():
        return found
    part = without_annotations(on_key_of(culprit, history, model), model)
    returns = sorted((o.return_time or 0, o.return_) for o in part if o.return_ is not None)
    counts = sorted({bisect_right(returns, time, key=lambda each: each[0]) for time in starts})
    ends = [returns[count - 1][1] for count in counts if count]
    meter = meter.part(2).allowing(inf)  # the counterexample of a loss matters more
    try:
        _, hint = last_valid(part, model, meter, ends)
    except LimitReached:
        return found
    if hint is None:
        return found
    early = cut_down_within(meter, part, NotLinearizable(hint), model).counterexample
    is_as_bad = found.anomaly in (early.anomaly, Anomaly.STALE_READ)
    return early if early.core and is_as_bad else found


def _by_key(operations: Iterable[Operation], model: Model) -> dict[Hashable, list[Operation]]:
    parts: dict[Hashable, list[Operation]] = {}
    for operation in operations:
        if operation.outcome is not Outcome.FAILED and operation.f in model.operations:
            parts.setdefault(token(operation.key), []).append(operation)
    return parts


def _registers(
    parts: dict[Hashable, list[Operation]], history: History, model: Model
) -> dict[Hashable, RegisterHistory]:
    plain = model.reading(())
    return {
        key: RegisterHistory(history, plain, part)
        for key, part in parts.items()
        if holds_values(model) and not any(o.f == "append" for o in part)
    }


def _losses(
    parts: dict[Hashable, list[Operation]],
    registers: dict[Hashable, RegisterHistory],
    recovery: Recovery,
) -> Iterator[_Loss]:
    for key, part in parts.items():
        register = registers.get(key)
        if register is None:
            yield from _lost_elements(key, *_additions_and_reads(part), recovery)
        elif register.last_read is not None and (lost := register.lost(recovery)):
            misses = register.misses(register.last_read, lost[0])
            read = next(o for o in misses if not register.changes(o))
            yield _Loss(key, lost, read, register.last_read)


type _Use = tuple[Operation, Any]
"""An operation, with the element that it added to a key or with what it read from the key."""


def _additions_and_reads(part: Sequence[Operation]) -> tuple[list[_Use], list[_Use]]:
    """Return the additions to a set, a list or a string that nothing may have undone, and the reads."""
    removed = {token(o.value) for o in part if o.f == "remove"}
    overwrites = (o for o in part if o.f in ("put", "write", "cas", "delete") and not o.is_mismatch)
    replacing = sorted(overwrites, key=end)
    replaced = max(map(end, replacing), default=-inf)
    done = [o for o in part if o.outcome is Outcome.OK]
    added = [
        o for o in part if o.f in ("add", "append") and o.call > replaced and o.output is not False
    ]
    if replacing and _begins_string(*reversed(replacing[-2:])):
        added.insert(0, replacing[-1])
    return (
        [(o, token(o.value)) for o in added if token(o.value) not in removed],
        [(o, o.output) for o in done if o.f in GETS],
    )


def _begins_string(last: Operation, before: Operation | None = None) -> bool:
    """Return whether the last write that replaces a string is an acknowledged put without a rival."""
    is_put = last.f in ("put", "write") and last.outcome is Outcome.OK
    return is_put and isinstance(last.value, str) and (before is None or end(before) < last.call)


def _has_transactions(model: Model) -> bool:
    return traits_of(model).is_transactional and model.name in (LIST_APPEND, RW_REGISTER)


def _damage_of_transactions(
    transactions: Sequence[Operation], model: Model, recovery: Recovery
) -> tuple[list[_Loss], Iterable[Operation]]:
    """Return the losses of acknowledged writes, and the other writes that were read and then lost."""
    if model.name == RW_REGISTER and recovery.final_reads == inf:
        return [], []  # many isolation levels allow an old snapshot
    uses: dict[Hashable, tuple[list[_Use], list[_Use]]] = {}
    for operation in (o for o in transactions if o.outcome is not Outcome.FAILED):
        for is_write, key, values in parse(operation, model.name).micros:
            writes, reads = uses.setdefault(key, ([], []))
            if is_write:
                writes.append((operation, values[0]))
            elif operation.outcome is Outcome.OK:
                reads.append((operation, values))
    losses: list[_Loss] = []
    for key, (writes, reads) in uses.items():
        if model.name == RW_REGISTER:
            writes[:] = _after_final_value(writes, reads, recovery)
        losses += _lost_elements(key, writes, reads, recovery)
    return losses, (write for each in uses.values() for write in _retracted(*each, recovery))


def _after_final_value(
    writes: Sequence[_Use], reads: Sequence[_Use], recovery: Recovery
) -> list[_Use]:
    """Return the writes of a register that began after its final value had been written."""
    if any(isinstance(value, Deleted) for _, value in writes):
        return []
    final = [result for read, result in reads if read.call_time > recovery.final_reads]
    missing = _missing({value for _, value in writes}, final)
    sources = (end(write) for write, value in writes if value not in missing)
    written = max(sources, default=-inf)
    return [use for use in writes if final and use[0].call > written]


def _lost_elements(
    key: Hashable, added: Sequence[_Use], reads: Sequence[_Use], recovery: Recovery
) -> Iterator[_Loss]:
    """Yield the loss of the elements that all final reads lack, or else the key's last read."""
    if not (final := _final(reads, recovery)):
        return
    due = [use for use in added if end(use[0]) < final[0][0].call]
    missing = _missing({element for _, element in due}, [result for _, result in final])
    if lost := _by_call(use for use in due if use[1] in missing):
        write, element = lost[0]
        later = (use for use in _by_call(reads) if use[0].call > end(write))
        missed_by = next(read for read, result in later if not _present({element}, result))
        yield _Loss(key, [write for write, _ in lost], missed_by, final[-1][0])


def _by_call(uses: Iterable[_Use]) -> list[_Use]:
    return sorted(uses, key=lambda use: use[0].call)


def _final(reads: Sequence[_Use], recovery: Recovery) -> list[_Use]:
    """Return the final reads, or else the last read."""
    reads = _by_call(reads)
    return [use for use in reads if use[0].call_time > recovery.final_reads] or reads[-1:]


def _retracted(
    added: Sequence[_Use], reads: Sequence[_Use], recovery: Recovery
) -> Iterator[Operation]:
    """Yield the additions without a response that a read has returned, and that are then lost."""
    unknown = [use for use in added if use[0].outcome is Outcome.UNKNOWN]
    if not unknown or not (final := _final(reads, recovery)):
        return
    missing = _missing({element for _, element in unknown}, [result for _, result in final])
    unseen: dict[Hashable, list[Operation]] = {element: [] for element in missing}
    for write, element in _by_call(use for use in unknown if use[1] in missing)[::-1]:
        unseen[element].append(write)
    for read, result in reads:
        if not missing:
            return
        searches = min(len(missing), _SEARCHED_MAX) if isinstance(result, str) else 1
        spend(length_hint(result) * (1 + searches // _ITEMS_PER_WORK) // _ITEMS_PER_WORK)
        for element in _present(missing, result):
            writes = unseen[element]
            while writes and writes[-1].call < end(read):
                write = writes.pop()
                if end(read) < final[0][0].call:
                    yield write
            if not writes:
                missing.remove(element)


def _retracted_writes(
    parts: dict[Hashable, list[Operation]],
    registers: dict[Hashable, RegisterHistory],
    recovery: Recovery,
) -> Iterator[Operation]:
    for key, part in parts.items():
        if (register := registers.get(key)) is None:
            yield from _retracted(*_additions_and_reads(part), recovery)
        else:
            yield from register.retracted(recovery)


def _describe_retracted(writes: Iterable[Operation], *, is_only_loss: bool) -> str:
    writes = sorted({write.index: write for write in writes}.values(), key=start)
    if not writes:
        return ""
    first = where(writes[0], shows_session=False)
    counted = f"1 write that was never acknowledged ({first})"
    if len(writes) > 1:
        counted = f"{len(writes):,} writes that were never acknowledged (the first: {first})"
    rest = " They miss no acknowledged write." if is_only_loss else ""
    return f"The last reads miss {counted}, although earlier reads had returned the data.{rest}"


def _missing(elements: set[Hashable], results: Iterable[object]) -> set[Hashable]:
    """Return the elements that all of these results lack."""
    missing = set(elements)
    for result in results:
        missing -= _present(missing, result)
    return missing


def _present(elements: set[Hashable], result: object) -> set[Hashable]:
    """Return the elements that the result of a read has."""
    if isinstance(result, str):
        pieces = _pieces_in(result, {str(element) for element in elements})
        return {element for element in elements if str(element) in pieces}
    is_collection = isinstance(result, list | tuple | set | frozenset)
    return elements.intersection(tokens_of(result) if is_collection else [""])


def _pieces_in(text: str, pieces: set[str]) -> set[str]:
    found: set[str] = set()
    for length, group in groupby(sorted(pieces, key=len), key=len):
        if len(wanted := set(group)) <= _SEARCHED_MAX:
            found.update(piece for piece in wanted if piece in text)
        else:
            found |= wanted.intersection(text[n : n + length] for n in range(len(text) + 1))
    return found


def _counterexample_of(
    loss: _Loss, part: Sequence[Operation], found: Counterexample, model: Model, meter: Meter
) -> Counterexample:
    """Shrink a key to its first lost write and a read that misses it. Return `found` if that fails."""
    kept = (loss.writes[0].index, loss.missed_by.index)
    model = model.reading(part)
    steps = (Step(rule=Rule.OBSERVERS, keep=kept), Step(rule=Rule.VALUES, keep=kept))
    work, facts = Work(list(part), model.initial), Facts(model, part)
    for step in steps:
        work = apply(step, work, facts)
    hint = Counterexample(loss.missed_by.index, kept, "", loss.missed_by.key)
    again = cut_down_within(meter, work.operations, NotLinearizable(hint), model, steps)
    is_about_loss = {o.index for o in loss.writes}.intersection(again.counterexample.core)
    return again.counterexample if is_about_loss else found


def _describe_first(first: Counterexample, culprit: Operation, worse: Counterexample) -> str:
    """Mention the violation that the check had found, if it is another one."""
    if first.culprit == worse.culprit or first.anomaly is not Anomaly.STALE_READ:
        return ""
    on_key = "" if culprit.key is None else f" on key {show(culprit.key)}"
    return f"There is also a stale read{on_key} ({where(culprit, shows_session=False)})."


def _describe_count(losses: Sequence[_Loss], recovery: Recovery, *, is_whole: bool) -> str:
    writes = sorted((write for loss in losses for write in loss.writes), key=start)
    if not writes:
        return ""
    are_final = all(loss.last_read.call_time > recovery.final_reads for loss in losses)
    keys = f" to {len(losses):,} keys"
    if len(losses) == 1:
        keys = "" if losses[0].key is None else f" to key {show(value_of(losses[0].key))}"
    counted = "1 acknowledged write" if len(writes) == 1 else f"{len(writes):,} acknowledged writes"
    first = where(writes[0], shows_session=False)
    if len(writes) > 1:
        first = f"the first: {first}"
    unexamined = "" if is_whole or not keys else " Other keys were not examined."
    reads = "Writes were lost: the final reads" if are_final else "The last reads"
    return f"{reads} miss {counted}{keys} ({first}).{unexamined}"


def _describe_stranded(
    registers: Sequence[RegisterHistory], losses: Sequence[_Loss], recovery: Recovery
) -> str:
    """Count the writes of a node that went on by itself, as a deposed leader may.

    These include the overwritten ones. They begin with a write that another node has missed, and none of
    them was ever seen at another node or in the final reads.
    """
    nodes = {o.node for each in registers for o in (*each.writes, *each.finds)}
    if len(nodes) == 1 or not any(
        each.last_read and each.last_read.call_time > recovery.final_reads for each in registers
    ):
        return ""
    writes: dict[str, list[tuple[Operation, bool, bool]]] = {}
    for register in registers:
        for node, each in _visibility_by_node(register, recovery):
            writes.setdefault(node, []).append(each)
    stranded: dict[str, list[Operation]] = {}
    for node, fates in writes.items():
        spread = max((o.call for o, is_seen, _ in fates if is_seen), default=-inf)
        missed = (o.call for o, _, is_missed in fates if is_missed and o.call > spread)
        since = min(missed, default=inf)
        stranded[node] = sorted((o for o, _, _ in fates if o.call >= since), key=start)
    node = max(stranded, key=lambda each: len(stranded[each]), default="")
    lost = sum(len(loss.writes) for loss in losses)
    if not node or len(stranded[node]) <= max(lost, 1):
        return ""
    return (
        f"Counting overwritten ones, node {node} acknowledged {len(stranded[node]):,} writes from "
        f"{place(stranded[node][0])} on, and neither another node nor a final read "
        "returned any of them."
    )


def _visibility_by_node(
    register: RegisterHistory, recovery: Recovery
) -> Iterator[tuple[str, tuple[Operation, bool, bool]]]:
    """Yield each acknowledged write's node, and whether it was seen, and missed, outside that node."""
    acknowledged = [o for o in register.writes if o.outcome is Outcome.OK]
    for node in dict.fromkeys(o.node for o in acknowledged if o.node is not None):
        outside = [
            o for o in register.finds if o.node != node or o.call_time > recovery.final_reads
        ]
        last_seen = {register.found(o): end(o) for o in outside}
        for write in (o for o in acknowledged if o.node == node):
            is_seen = last_seen.get(register.written(write), -inf) > write.call
            after = bisect_right(outside, end(write), key=start)
            following = outside[after : after + 1]
            is_missed = any(register.is_older(register.found(o), write) for o in following)
            yield node, (write, is_seen, is_missed)


def with_line(found: Counterexample, line: str) -> Counterexample:
    """Add a line to the reason."""
    if not line or found.details is None:
        return found
    details = replace(found.details, reason=f"{found.details.reason}\n{line}".lstrip("\n"))
    return found.explained(details)
