"""A lack of memory is an update's outcome only if all members had it."""

import pytest

import gong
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
        self.notes += "began", "ended"


async def test_an_update_that_fails_on_all_members_raises_and_they_go_on():
    log = Log(Small)
    for method in ("measure", "grow", "grow"):
        with pytest.raises(MemoryError, match=f"replicated call of Small.{method}"):
            log.call(1, method)
    log.stop(3)
    log.start(2, Small)  # the log has the reports
    assert log.call(2, "all") == ["began"] * 2
    assert len(log.digests()) == 1


async def test_nothing_leaves_a_member_before_all_others_have_failed_too():
    log = Log(Small)
    log.stop(3)
    waiting = log.begin(1, "grow")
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
