"""No call enters the log before all members can execute it."""

from collections import Counter, deque
from dataclasses import field, make_dataclass
from enum import Flag
from typing import NamedTuple

import attrs
import pydantic
import pytest

import gong
from gong.node.replicated.calls import CREATE, Calls
from gong.node.replicated.offers import JOINING_TIMEOUTS, Offers, Roster
from tests.support.node.object_log import Log
from tests.support.node.objects import Notes


class Tagged(Notes):
    def tag(self):
        return "tagged"


class Report:
    def __init__(self, source):
        self.source = source


def own(kind):
    kind.__module__ = __name__
    return kind


async def test_a_new_method_waits_for_the_last_member_even_while_that_is_down():
    log = Log(Notes)
    log.stop(3)
    log.save(1)
    log.start(1, Tagged), log.start(2, Tagged)
    with pytest.raises(gong.Rejected, match=r"member 3 cannot execute it.*has no method tag"):
        log.call(1, "tag")
    waiting = log.begin(1, "tag")
    assert log.call(2, "add", "meanwhile") == 1
    assert log.begin(1, "add", "too").outcome
    assert waiting.outcome is None
    log.start(3, Tagged)
    assert log[1].calls.result(waiting.result()) == "tagged"


@pytest.mark.parametrize(
    ("old", "new", "make", "message"),
    [
        (Report, make_dataclass("Job", []), lambda kind: kind(), "not know the class Job"),
        (Report, make_dataclass("Job", []), lambda kind: list[kind], "the class Job"),
        (Flag("Mode", "A"), Flag("Mode", "A B"), lambda kind: ~kind(0), "Mode lacks the flag 2"),
        (
            NamedTuple("Pair", [("a", int)]),
            NamedTuple("Pair", [("a", int), ("b", int)]),
            lambda kind: kind(1, 2),
            "Pair lacks b",
        ),
        (
            make_dataclass("Job", ["a", "b"]),
            make_dataclass("Job", ["a"]),
            lambda kind: kind(1),
            "Job requires b",
        ),
    ],
)
async def test_an_argument_that_another_member_cannot_decode_is_rejected(old, new, make, message):
    class Bare(Notes):
        __module__ = Notes.__module__

    log = Log(Bare, [own(old)], size=2)
    log.start(1, Bare, [own(new)])
    with pytest.raises(gong.Rejected, match=message):
        log.call(1, "add", make(new))
    assert log.call(2, "all") == []


async def test_the_calls_of_other_processes_get_the_same_check():
    log = Log(Notes)
    log.start(1, Tagged)
    calls, obstacle = Calls(Tagged), log[1].state.obstacle
    assert not obstacle(calls.encode("add", (1,), {}), is_read=False)
    assert "member 2" in obstacle(calls.encode("tag", (), {}), is_read=False)
    assert "not marked" in obstacle(calls.encode("add", (1,), {}), is_read=True)
    for body in (b"", b"\xff", b"\x81\x80", b"\x81\x82\x80\0", calls.encode(CREATE, (1,), {})):
        assert obstacle(body, is_read=False)


@pytest.mark.parametrize("target", ["self.notes", "self"])
async def test_a_new_attribute_that_refers_to_an_old_one_is_refused(target):
    class Reporting(Notes):
        def __init__(self):
            super().__init__()
            self.report = Report(self if target == "self" else self.notes)

    log = Log(Notes, size=1)
    with pytest.raises(gong.ClassMismatch, match=f"adds self.report, which refers to {target},"):
        log.start(1, Reporting)


def test_the_old_style_ends_without_waiting_for_the_members_that_are_down():
    offers = Offers(Calls(Notes), 0, Roster(1, lambda: (1, 2, 3)))
    offers.take(offers.due())
    assert offers.is_switched
    assert offers.due() is None


async def test_a_new_method_waits_for_a_joiner_until_that_has_given_up():
    log, joiner = Log(Tagged, size=1), Offers(Calls(Notes), 0, Roster(2))
    log[1].state.offers.take(joiner.due())
    log[1].state.offers.pass_time(JOINING_TIMEOUTS - 1)
    with pytest.raises(gong.Rejected, match="member 2 cannot execute it"):
        log.call(1, "tag")
    assert log.call(1, "add", "meanwhile") == 1
    log[1].state.offers.pass_time(1)
    assert log.call(1, "tag") == "tagged"


def with_dataclasses(**factories):
    added = [(name, object, field(default_factory=it)) for name, it in factories.items()]
    return make_dataclass("Job", [("id", int, 0), *added])


def with_attrs(**factories):
    added = {name: attrs.field(factory=it) for name, it in factories.items()}
    return attrs.make_class("Job", {"id": attrs.field(default=0), **added}, slots=True)


def with_pydantic(**factories):
    added = {name: (object, pydantic.Field(default_factory=it)) for name, it in factories.items()}
    return pydantic.create_model("Job", id=(int, 0), **added)


@pytest.mark.medium
@pytest.mark.parametrize("factory", [list, dict, set, deque, Counter, list[str]], ids=repr)
@pytest.mark.parametrize("model", [with_dataclasses, with_attrs, with_pydantic])
async def test_a_model_can_gain_an_empty_container_one_member_at_a_time(model, factory):
    def release(job):
        class Jobs(Notes):
            Job = own(job)

            def create(self):
                self.notes.append(self.Job())
                return self.notes

        return Jobs

    old, new = release(model()), release(model(tags=factory))
    log = Log(old)
    for upgraded in log.ids:
        for me in log.ids:
            log.call(me, "create")
            log.call(me, "add", log[me].calls.kind.Job(id=me))
        assert len(log.digests()) == 1
        log.save(2)
        log.start(upgraded, new)
        if upgraded < 3:
            with pytest.raises(gong.Rejected, match="Job lacks tags"):
                log.call(1, "add", new.Job(tags=[1]))
    jobs = log.call(3, "all")
    assert [job.tags for job in jobs] == [factory()] * 18
    assert len({id(job.tags) for job in jobs}) == 18


def creating(job, make):
    """Return a release whose module has the class `job`, and whose update calls `make`."""

    class Jobs(Notes):
        def create(self):
            self.notes.append(make())

    Jobs.__module__ = own(job).__module__
    return Jobs


@pytest.mark.parametrize("is_created_now", [False, True])
async def test_a_class_that_no_method_has_created_can_gain_any_field(is_created_now, monkeypatch):
    old, new = with_dataclasses(), with_dataclasses(tags=lambda: ["new"])
    monkeypatch.setitem(globals(), "Job", old)
    log = Log(creating(old, int))
    monkeypatch.setitem(globals(), "Job", new)
    for me in log.ids:
        log.start(me, creating(new, new if is_created_now else int))
    log.call(1, "create")
    assert len(log.digests()) == 1
