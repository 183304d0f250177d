"""A lack of memory is an update's outcome only if no member can have revealed another one."""

from contextlib import suppress
from functools import partial
from itertools import pairwise
from random import Random
from types import SimpleNamespace

import pytest

import gong
from gong.node.replicated.caller import Call
from gong.node.replicated.shortage import POLL, Point, Shortage, absence_of
from gong.node.replicated.values import Encoder
from tests.support.node.object_log import Log
from tests.support.node.objects import Notes


class Small(Notes):
    def grow(self):
        self.notes.append("began")
        self.notes += [None] * 2**62

    @gong.read_only
    def measure(self):
        return [None] * 2**62


class Large(Small):
    def grow(self):
        self.notes.append("grown")
        return self.notes


async def test_an_update_that_fails_on_all_members_raises_and_they_go_on():
    log = Log(Small)
    for method in ("measure", "grow", "grow"):
        with pytest.raises(MemoryError, match=f"replicated call of Small.{method}"):
            log.call(1, method)
    log.stop(3)
    log.start(2, Small)  # the log has the reports
    assert log.call(2, "all") == ["began"] * 2
    assert len(log.digests()) == 1


@pytest.mark.parametrize("is_declared_late", [False, True])
async def test_nothing_leaves_a_member_before_all_others_have_failed_too(is_declared_late):
    log = Log(Small)
    log.stop(3)
    waiting = log.begin(1, "grow")
    if is_declared_late:  # it may have acknowledged the update before it fell silent
        log.declare_absent(3)
    for method, *arguments in (["all"], ["add", 1]):
        with pytest.raises(gong.Rejected):
            log.call(2, method, *arguments)
    assert "member 3 has not yet confirmed" in log[2].state.shortage.obstacle()
    assert waiting.outcome is None
    assert not log.digests()
    assert not log[1].machine.may_capture()
    with pytest.raises(gong.NotEncodable):
        log[1].machine.copy_application()
    log.start(3, Small)
    with pytest.raises(MemoryError):
        log[1].calls.result(waiting.result())
    assert log.call(2, "all") == ["began"]


async def test_a_member_that_was_absent_before_is_not_needed_until_it_is_back():
    log = Log(Small)
    log.stop(3)
    log.declare_absent(3)
    log.save(2)
    log.start(2, Small)
    with pytest.raises(MemoryError, match="replicated call"):
        log.call(2, "grow")
    assert log[1].machine.is_replay_slow()
    assert log.call(1, "add", 1) == 2
    log.start(3, Small)
    assert log.call(3, "all") == ["began", 1]
    log.stop(3)
    with pytest.raises(gong.Indeterminate):
        log.call(1, "grow")


async def test_an_absent_member_with_more_memory_stops_without_revealing_its_result():
    log = Log(Small)
    log.start(3, Large)
    paused = log.pop(3)
    log.declare_absent(3)
    call = Call(paused.calls.encode("grow", (), {}), False, lambda: None)
    paused.caller.submit(call)
    log.digests()  # this lets the others execute it
    assert log.call(1, "all") == ["began"]
    with pytest.raises(MemoryError, match="this member has other results"):
        log.resume(3, paused)
    assert call.outcome is None
    assert not paused.machine.may_capture()
    assert log.call(2, "add", 1) == 2
    log.start(3, Small)
    assert log.call(3, "all") == ["began", 1]


@pytest.mark.parametrize("overtaking", [None, b"?back 3", b"?3 1 8", POLL])
def test_a_confirmation_is_checked_again_when_it_is_executed(overtaking):
    failed = Point(1, 7)
    proposer = Shortage(SimpleNamespace(me=1, others=lambda: [2, 3]))
    other = Shortage(SimpleNamespace(me=4, others=lambda: [1, 2, 3]))
    proposer.begin("grow", 0)
    for each in (proposer, other):
        each.take(1, absence_of(3), Point(0, 0))
        for body in (POLL, b"?1 1 7", b"?2 1 7"):
            each.take(2, body, failed)
    *_, confirmation = proposer.take_due(failed)
    if overtaking:
        other.take(3, overtaking, failed)
    assert not other.take(4, confirmation, Point(2, 9))
    assert other.take(5, confirmation, failed) == (overtaking is None)


async def test_an_object_whose_encoding_does_not_fit_into_memory_raises_the_alarm(monkeypatch):
    log = Log(Small)
    for name in ("encode", "digest"):
        monkeypatch.setattr(Encoder, name, lambda *_: [None] * 2**62)
    assert log.call(1, "all") == []
    assert not log.digests()
    assert "does not fit into memory" in log[1].state.alarm
    monkeypatch.undo()
    assert log.digests()
    assert not log[1].state.alarm


async def test_a_restart_with_more_memory_ends_the_alarm_and_keeps_the_data(monkeypatch):
    log = Log(Small)
    for name in ("encode", "digest"):
        monkeypatch.setattr(Encoder, name, lambda *_: [None] * 2**62)
    log.call(1, "add", 7)
    assert not log.digests()
    assert log[1].state.alarm
    monkeypatch.undo()
    for member in (1, 2, 3):
        log.start(member, Small)
        assert log.call(member, "all") == [7]
        assert not log[member].state.alarm
    assert len(log.digests()) == 1


async def test_a_log_that_waits_for_a_lost_member_can_be_rescued():
    log = Log(Small)
    log.stop(3)
    log.begin(1, "grow")
    log[1].state.shortage.forget_members()
    assert list(log[1].machine.copy_application())


async def test_even_a_majority_stops_if_another_member_had_the_memory():
    log = Log(Small)
    log.start(3, Large)
    with pytest.raises(MemoryError, match=r"Small.grow ran out .* member 3 had other results"):
        log.call(3, "grow")


async def test_a_result_that_does_not_fit_into_memory_stops_no_member(monkeypatch):
    log = Log(Small)
    monkeypatch.setattr(Encoder, "both", lambda *_: [None] * 2**62)
    for method, *arguments in (["all"], ["add", 1]):
        with pytest.raises(gong.NotEncodable, match="was executed, but its result does not fit"):
            log.call(1, method, *arguments)
    monkeypatch.undo()
    assert log.call(2, "all") == [1]


class UnequalLog(Log):
    """The others go on while a member is paused, or after it has stopped for a lack of memory."""

    def __init__(self, kinds):
        self.paused, self.stopped = None, []
        super().__init__(Small, size=len(kinds))
        for me, kind in kinds.items():
            self.start(me, kind)

    def _catch_up(self, member):
        if member is not self.paused and member not in self.stopped:
            try:
                super()._catch_up(member)
            except MemoryError:
                self.stopped.append(member)
                member.caller.route(None)

    def pause(self, me):
        self.paused = self.paused or self[me]

    def go_on(self):
        self.paused = None
        self.digests()  # this lets all members catch up


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(150))
async def test_no_schedule_reveals_two_outcomes_of_an_update(seed):
    random = Random(seed)
    kinds = {1: Small, 2: Small, 3: random.choice([Small, Large, Large])}
    log, calls = UnequalLog(kinds), []
    for _ in range(25):
        me = random.choice([1, 2, 3, 3])
        action = random.choice(["grow", "read", "pause", "absent", "save", "restart"])
        if action == "absent":
            log.declare_absent(me)
        elif log[me] is log.paused and action != "grow":  # its proposals may still arrive
            if action == "restart":
                log.go_on()
        elif action == "restart" or log[me] in log.stopped:
            log.start(me, kinds[me])
        elif action == "pause":
            log.pause(me)
        elif action == "save" and log[me].machine.may_capture():
            log.save(me)
        elif action == "grow":  # the member falls silent as soon as it has responded
            call = Call(log[me].calls.encode("grow", (), {}), False, partial(log.pause, me))
            calls.append(call)
            log[me].caller.submit(call)
            log.digests()
        else:
            calls.append(log.begin(me, "all"))
    while log.paused:
        log.go_on()
    calls += [log.begin(me, "all") for me in kinds if log[me] not in log.stopped]

    revealed = []
    for call in (each for each in calls if each.outcome is not None):
        with suppress(MemoryError):
            revealed.append(log[1].calls.result(call.result()))
    revealed.sort(key=len)
    assert all(earlier == later[: len(earlier)] for earlier, later in pairwise(revealed))
    if Large not in kinds.values():
        assert not log.stopped
        assert log.call(1, "add", "last") == len(revealed[-1]) + 1
