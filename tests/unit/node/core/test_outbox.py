"""The outbox of a core becomes a `Ready`."""

from gong.node.core.ballot import NO_BALLOT, Ballot
from gong.node.core.interface import Envelope, LeaderHint
from gong.node.core.outbox import Outbox
from gong.node.types import ReplicaId, Role

NOBODY = LeaderHint(Role.FOLLOWER, NO_BALLOT, None)
SOMEBODY = LeaderHint(Role.FOLLOWER, Ballot(1, ReplicaId(2)), ReplicaId(2))


def test_an_idle_core_has_nothing_to_hand_out() -> None:
    outbox: Outbox[str, str] = Outbox()
    outbox.take(NOBODY)
    assert outbox.take(NOBODY) is None


def test_work_is_handed_out_once() -> None:
    outbox: Outbox[str, str] = Outbox()
    outbox.take(NOBODY)
    outbox.records.append("record")
    outbox.messages_after_persist.append(Envelope(ReplicaId(1), "message"))
    ready = outbox.take(NOBODY)
    assert ready is not None
    assert ready.records == ("record",)
    assert ready.messages_after_persist == (Envelope(ReplicaId(1), "message"),)
    assert ready.messages == ()
    assert outbox.take(NOBODY) is None


def test_a_leader_hint_is_emitted_when_it_changes() -> None:
    outbox: Outbox[str, str] = Outbox()
    hints = []
    for hint in (NOBODY, NOBODY, SOMEBODY, SOMEBODY, NOBODY):
        ready = outbox.take(hint)
        hints.append(None if ready is None else ready.leader_hint)
    assert hints == [NOBODY, None, SOMEBODY, None, NOBODY]


def test_an_unchanged_hint_is_not_emitted_with_other_work() -> None:
    outbox: Outbox[str, str] = Outbox()
    outbox.take(NOBODY)
    outbox.notes.append("something")
    ready = outbox.take(NOBODY)
    assert ready is not None
    assert ready.leader_hint is None


def test_a_new_journal_may_wait_only_if_every_replacement_may() -> None:
    for first, superseded in ((True, ("a", "b")), (False, None)):
        outbox: Outbox[str, str] = Outbox()
        outbox.record("a")
        outbox.replace_journal(["x"], may_wait=first)
        outbox.record("b")
        outbox.replace_journal(["y"], may_wait=True)
        outbox.record("c")
        ready = outbox.take(LeaderHint(Role.FOLLOWER, NO_BALLOT, None))
        assert ready is not None
        assert (ready.journal, ready.superseded, ready.records) == (("y",), superseded, ("c",))
