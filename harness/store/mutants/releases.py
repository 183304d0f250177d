"""Injected bugs in the change of a replicated object's release. Each replaces one method."""

# ruff: noqa: ANN401, SLF001 - the functions stand in for methods

from typing import Any, Final

from gong.harness.store.mutants.mutant import Mutant
from gong.node.replicated.caller import Call, Caller
from gong.node.replicated.host import Host
from gong.node.replicated.machine import ObjectMachine
from gong.node.replicated.releases import Releases
from gong.node.replicated.shortage import Shortage
from gong.node.replicated.state import ObjectState
from gong.node.types import OPEN_SESSION

_take = Shortage.take
_take_unexecuted = Caller.take_unexecuted
_obstacle = Releases.obstacle
_restore = ObjectState.restore


def _has_majority(releases: Any, statement: Any) -> bool:
    record = releases._record
    if statement.opened_in != record.opened_in:
        return False
    record.statements[statement.member] = statement
    agreeing = [each for each in record.statements.values() if each.slot == statement.slot]
    return 2 * len(agreeing) > len(statement.members)


def _is_absent_now(shortage: Shortage, member: int, _slot: int) -> bool:
    return shortage.is_absent(member)


def _remember_absences(shortage: Any, slot: int, body: bytes, own: Any) -> bool:
    before = dict(shortage._record.absent_in)
    is_confirmed = _take(shortage, slot, body, own)
    shortage._record.absent_in = before | shortage._record.absent_in
    return is_confirmed


def _was_absent_before(shortage: Any, member: int, slot: int) -> bool:
    return bool(shortage._record.absent_in.get(member, slot) < slot)


def _take_sent_too(caller: Any) -> list[Call]:
    sent = [call for call in caller._sent.values() if caller.is_set_up]
    for call in sent:
        caller.withdraw(call)
        call.number = OPEN_SESSION
    return [*sent, *_take_unexecuted(caller)]


def _advise_plain_rollback(releases: Releases) -> str:
    if releases.is_outdated and not releases.behind_at:
        newest = releases.in_force
        return f"the object has moved to release {newest}; roll back with release={newest + 1}"
    return _obstacle(releases)


def _keep_own_release(state: Any, parts: Any) -> None:
    before = state.releases.save()
    _restore(state, parts)
    if state._is_stale:
        state.releases.restore(before)


def _bug(number: str, name: str, removes: str, seen_as: str, *replaced: Any) -> Mutant:
    return Mutant(
        name=name,
        number=number,
        removes=removes,
        seen_as=seen_as,
        replaced=replaced,
        needs_runtime=True,
        protocol="object",
    )


_LOST: Final = "an acknowledged call is lost in a deployment"

RELEASES: Final = (
    _bug(
        "B7", "execute-old-calls",
        "A member skips the calls that were logged under an older release.",
        "an acknowledged call gets another result",
        (Releases, "note_call", lambda _releases, _slot: None),
    ),
    _bug(
        "B8", "drop-by-majority",
        "Calls are dropped only if no member can have revealed them.",
        _LOST,
        (Releases, "_is_unanimous", _has_majority),
    ),
    _bug(
        "B9", "excuse-late-absence",
        "Only an absence that began before the first dropped call excuses a member.",
        _LOST,
        (Shortage, "is_absent_since_before", _is_absent_now),
    ),
    _bug(
        "B10", "ignore-back",
        "A member that is back is no longer excused.",
        _LOST,
        (Shortage, "take", _remember_absences),
        (Shortage, "is_absent_since_before", _was_absent_before),
    ),
    _bug(
        "B11", "forward-in-flight-again",
        "An outdated member forwards an update only if it was certainly not executed.",
        "an update is executed twice",
        (Caller, "take_unexecuted", _take_sent_too),
    ),
    _bug(
        "B12", "never-ready",
        "An outdated member is ready while it can forward its calls.",
        "a rolling deployment that waits for all members never ends",
        (Host, "obstacle", Host.why_not_current),
    ),
    _bug(
        "B13", "outdated-keeps-log",
        "An outdated member replaces its log with the leader's snapshots.",
        "the log grows for as long as a canary runs",
        (ObjectMachine, "is_log_long", lambda _machine, _limits: False),
    ),
    _bug(
        "B14", "use-stale-object",
        "A member that stores a snapshot without its object learns that it is outdated.",
        "a member serves an object that lacks acknowledged calls",
        (ObjectState, "restore", _keep_own_release),
    ),
    _bug(
        "B15", "advise-plain-rollback",
        "The advice for a rollback says that the newer release must run first.",
        "all members refuse every call after the rollback of a canary that has crashed",
        (Releases, "obstacle", _advise_plain_rollback),
    ),
    _bug(
        "B16", "full-disk-rejects",
        "A member with a full disk forwards its calls.",
        "that member rejects its calls while the others serve",
        (Host, "_must_forward", lambda host: host.state.releases.is_outdated),
    ),
)  # fmt: skip
