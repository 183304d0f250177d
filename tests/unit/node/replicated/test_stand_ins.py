"""A client gets the result of its call, although its classes differ from those of the members."""

from dataclasses import field, make_dataclass
from enum import Enum
from typing import NamedTuple

import attrs
import pydantic
import pytest

import gong
from gong.node.replicated.calls import Calls, Invocation
from gong.node.replicated.values import Encoder


class Source:
    def give(self, value):
        return value

    def fail(self, value):
        raise ValueError(value)


def received(value, new, old, method="give"):
    for kind in (*new, *old):
        kind.__module__ = __name__
    member = Calls(Source, new)
    call = Invocation(method, [value], {})
    outcome, _ = member.perform(Source(), call, Encoder(member.classes, ()), is_old=False)
    return Calls(Source, old).result(outcome)


@pytest.mark.parametrize(
    "model",
    [
        lambda *names: make_dataclass("Job", [(it, object, 0) for it in names]),
        lambda *names: make_dataclass("Job", names, slots=True, frozen=True),
        lambda *names: attrs.make_class("Job", list(names), slots=True),
        lambda *names: pydantic.create_model("Job", **dict.fromkeys(names, (object, 0))),
    ],
    ids=["dataclass", "slots", "attrs", "pydantic"],
)
def test_a_new_field_is_left_out(model):
    old, new, level = model("name"), model("name", "level"), Enum("Level", "LOW HIGH")
    job = new(name="a", level=level.HIGH)
    found = received(job, [new, level], [old])
    assert (type(found), found.name, hasattr(found, "level")) == (old, "a", False)
    with pytest.raises(ValueError, match="name='a'"):
        received(job, [new, level], [old], "fail")


def test_new_classes_and_members_get_stand_ins_that_cannot_be_sent_back():
    old, new = Enum("Level", "LOW"), Enum("Level", "LOW HIGH")
    job = make_dataclass("Job", ["name", ("level", object, field(default=new.HIGH))], frozen=True)
    pair = NamedTuple("Pair", [("a", int), ("b", int)])  # noqa: UP014 - beside the others
    table = type("Table", (dict,), {})
    value = [new.LOW, {job("a")}, pair(1, 2), table(k=[3])]
    low, [found], *containers = received(value, [new, job, pair, table], [old])
    assert low is old.LOW
    assert (found.name, found.level.name) == ("a", "HIGH")
    assert containers == [(1, 2), {"k": [3]}]
    with pytest.raises(gong.NotEncodable):
        Calls(Source, [old]).encode("give", (found.level,), {})
