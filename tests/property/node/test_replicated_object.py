"""Claim: a replicated object gives the results of the plain object, or refuses a call and goes on.

Snapshots, restarts, outages, upgrades and rollbacks happen between the calls, and no two members ever
differ. A release that cannot be deployed is refused, and does no harm.
"""

import dataclasses
import json
import re
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Iterator, MappingView
from contextlib import contextmanager, suppress
from copy import deepcopy
from datetime import UTC, datetime
from decimal import Decimal
from enum import Enum
from functools import partial
from random import Random
from typing import TypeVar
from uuid import uuid4

import attrs
import pydantic
import pytest

import gong
from gong.methods import public_methods
from tests.support.node.object_log import Log

pytestmark = pytest.mark.slow

T = TypeVar("T")

LIBRARIES = ["dataclass", "dataclass slots", "attrs", "attrs slots", "pydantic"]

NO_LIMITS = {"rate": [None]}


class Cell[T]:
    def __init__(self, content):
        self.content = content


def model(library, name, fields, *, frozen):
    """`fields` has a default for each name, or an ellipsis."""
    if library == "pydantic":
        declared = {key: (object, default) for key, default in fields.items()}
        config = pydantic.ConfigDict(frozen=frozen)
        return pydantic.create_model(name, __config__=config, __module__=__name__, **declared)
    slots = library.endswith("slots")
    namespace = {key: default for key, default in fields.items() if default is not ...}
    namespace |= {"__annotations__": dict.fromkeys(fields, object), "__module__": __name__}
    decorator = attrs.define if library.startswith("attrs") else dataclasses.dataclass
    return decorator(frozen=frozen, slots=slots)(type(name, (), namespace))


def from_factory(library, factory):
    if library == "pydantic":
        return pydantic.Field(default_factory=factory)
    if library.startswith("attrs"):
        return attrs.Factory(factory)
    return dataclasses.field(default_factory=factory)


def classes(library, *, is_new, factory):
    added = {"attempts": 0} if is_new else {}
    made = {"tags": from_factory(library, factory)} if factory else {}
    job = model(library, "Job", {"title": ..., "policy": None, **added, **made}, frozen=False)
    policy = model(library, "Policy", {"retries": 3, **added}, frozen=True)
    level = Enum("Level", ["LOW", "HIGH"] if is_new else ["LOW"], module=__name__)
    return job, policy, level


def release(library, *, is_new, has_job, factory=None):
    """Return an application and its classes. The new release only adds to the old one."""
    job, policy, level = classes(library, is_new=is_new, factory=factory)
    usual = policy()

    class Old:
        def __init__(self):
            self.jobs, self.queue, self.policies, self.other = {}, deque(), set(), {}
            if has_job:  # otherwise the first one is created by a method, and never decoded
                self.jobs["a"] = job(title="first")

        def put(self, key, value):
            self.other[key] = value

        def add(self, key, given=None):
            self.jobs[key] = given or job(title=key, policy=usual)
            self.queue.append(self.jobs[key])
            self.policies.add(self.jobs[key].policy)
            return [each.policy for each in self.queue]

        def rename_next(self, title):
            self.queue.popleft().title = title

        def parse(self, key, text):
            self.other[key] = json.loads(text)
            return self.other[key]

        def make(self, key, number):
            made = [
                Counter[str](),
                Cell[T](usual),
                Cell[int | None](1),
                NO_LIMITS,
                re.compile("a+"),
            ]
            self.other[key] = [*made, defaultdict(list[int]), iter(())][number]

        def grow(self, key):
            self.other[key] = "began"
            self.other[key] = [None] * 2**62

        def drop(self, key):
            del self.other[key]

        @gong.read_only
        def get(self, key):
            return self.jobs.get(key), self.other[key], len(self.policies)

    class Tally:
        count = 0

    class New(Old):
        def __init__(self):
            super().__init__()
            self.tally = Tally()

        def put(self, key, value, *, twice=False):
            super().put(key, [value, value] if twice else value)

        def retry(self, key):
            self.jobs[key].attempts += 1
            self.tally.count += 1
            return self.jobs[key]

        @gong.read_only
        def retried(self):
            return self.tally.count

    return (New, (job, policy, level, Tally)) if is_new else (Old, (job, policy, level))


def described(value):
    """Describe a value in the same way for both releases."""
    if isinstance(value, Iterator | MappingView):
        value = list(value)
    name = type(value).__name__
    if name in ("Job", "Policy", "Cell"):
        defaults = {"title": None, "policy": None, "retries": None, "content": None, "attempts": 0}
        return name, [described(getattr(value, key, it)) for key, it in defaults.items()]
    if isinstance(value, dict):
        return name, described(list(value.items())), repr(getattr(value, "default_factory", None))
    if isinstance(value, set | frozenset):
        return name, sorted(map(repr, value))
    if isinstance(value, list | tuple | deque):
        return name, list(map(described, value))
    return repr(value)


def outcome(function, *arguments, **named):
    try:
        return described(function(*arguments, **named))
    except gong.Rejected, gong.NotEncodable:
        raise
    except Exception as error:
        return "raised", type(error)


def any_value(random):
    simple = [0, 1, 2, -1, "a", "b", "\ud83d", 1.5, None, b"a", (1, "a"), Decimal("1.0")]
    items = random.sample(simple, 2)
    others = [items, dict.fromkeys(items, 1), datetime(2020, 1, 1, tzinfo=UTC)]
    return random.choice([*simple, *others])


def any_call(random, *, is_new):
    """Return a method, a function that makes its arguments from a release's classes, and keywords."""
    key, value, number = random.choice("abc"), any_value(random), random.randrange(7)
    calls = [
        ("put", lambda _: (key, deepcopy(value)), {}),
        ("put", lambda types: (key, types[2].LOW), {}),
        ("add", lambda _: (key,), {}),
        ("add", lambda types: (key, types[0](title=key, policy=types[1](retries=number))), {}),
        ("rename_next", lambda _: (deepcopy(value),), {}),
        ("parse", lambda _: (key, ['"\\ud83d"', "[1]", "{"][number % 3]), {}),
        ("make", lambda _: (key, number), {}),
        ("grow", lambda _: (key,), {}),
        ("drop", lambda _: (key,), {}),
        *[("get", lambda _: (key,), {})] * 3,
    ]
    if is_new:
        calls += [
            ("put", lambda _: (key, 1), {"twice": True}),
            ("put", lambda types: (key, types[2].HIGH), {}),
            ("add", lambda types: (key, types[0](title=key, attempts=2)), {}),
            ("retry", lambda _: (key,), {}),
            ("retried", lambda _: (), {}),
        ]
    return random.choice(calls)


def disturb(log, random, me, kind, types=()):
    chance = random.random()
    if chance < 0.15:
        with suppress(gong.NotEncodable):
            log.save(me)
    elif chance < 0.25:
        log.start(me, kind, types)
    elif chance < 0.35:
        assert len(log.digests()) <= 1


@contextmanager
def outage(log, random, me, kind, types):
    """Crash or pause a member for so long that the leader notices."""
    paused = log[me]
    log.stop(me)
    log.declare_absent(me)
    yield
    if random.random() < 0.5:
        log.resume(me, paused)
    else:
        log.start(me, kind, types)


def deploy(library, seed, counts):
    random = Random(seed)
    make = partial(release, library, has_job=seed % 2)
    releases = {is_new: make(is_new=is_new) for is_new in (False, True)}
    plain_kind, plain_types = make(is_new=True)
    plain, log = plain_kind(), Log(*releases[False])
    upgraded = dict.fromkeys(log, False)
    for step in range(150):
        me = random.choice(log.ids)
        if step % 10 == 9 and not all(upgraded.values()):
            upgraded[me] = step > 60 or not upgraded[me]  # until then, it may be rolled back
            log.start(me, *releases[upgraded[me]])
        kind, types = releases[upgraded[me]]
        if step == 0 and seed % 2:  # the object holds a job
            factory = random.choice([uuid4, lambda: ["new"], lambda: defaultdict(list)])
            with pytest.raises(gong.ClassMismatch, match=r"Job\.tags lacks a constant default"):
                log.start(me, *make(is_new=True, factory=factory))
            log.start(me, kind, types)
        if step % 30 == 15:
            away = me % len(log.ids) + 1
            with outage(log, random, away, *releases[upgraded[away]]):
                disturb(log, random, me, kind, types)
                assert outcome(log.call, me, "grow", "a") == outcome(plain.grow, "a")
        disturb(log, random, me, kind, types)
        method, arguments, named = any_call(random, is_new=upgraded[me])
        try:
            found = outcome(log.call, me, method, *arguments(types), **named)
        except gong.Rejected:
            assert upgraded[me]
            assert not all(upgraded.values())
            counts["rejected"] += 1
        except gong.NotEncodable:
            assert isinstance(plain.get(*arguments(plain_types))[1], Iterator)
        else:
            expected = outcome(getattr(plain, method), *arguments(plain_types), **named)
            assert found == expected, (seed, step, method)
            counts[method] += 1
        counts["alarms"] += bool(log[me].state.alarm)
    for key in "abc":
        log.call(1, "put", key, None)
    assert len(log.digests()) == 1
    assert not any(member.state.alarm for member in log.values())


@pytest.mark.parametrize("library", LIBRARIES)
async def test_models_through_a_deployment(library):
    counts = Counter()
    for seed in range(4):
        deploy(library, seed, counts)
    assert min(counts[what] for what in ("rejected", "alarms", "retry", "retried")) > 0, counts


@pytest.mark.parametrize("library", LIBRARIES)
async def test_a_model_as_the_replicated_class_gains_a_field(library):
    def counter(**fields):
        def add(self, name):
            setattr(self, name, getattr(self, name) + 1)
            return getattr(self, name)

        kind = model(library, "Counts", fields, frozen=False)
        kind.add = add
        return kind

    random, new = Random(1), counter(old=0, new=10)
    plain, log = new(), Log(counter(old=0))
    for upgraded in log.ids:
        log.start(upgraded, new)
        for _ in range(10):
            disturb(log, random, upgraded, new)
            assert log.call(random.choice(log.ids), "add", "old") == plain.add("old")
    assert log.call(1, "add", "new") == plain.add("new")
    assert len(log.digests()) == 1


class Dice(Random):
    def __init__(self):
        super().__init__(1)


NOT_DETERMINISTIC = {(set, "pop"), (Dice, "seed")}


@pytest.mark.parametrize(
    "kind", [dict, list, set, bytearray, deque, OrderedDict, Counter, defaultdict, Dice]
)
async def test_classes_of_the_standard_library(kind):
    random, plain, log = Random(1), kind(), Log(kind)
    methods = [name for name in public_methods(kind) if (kind, name) not in NOT_DETERMINISTIC]
    returned = 0
    for step in range(300):
        me, method = random.choice(log.ids), random.choice(methods)
        arguments = [any_value(random) for _ in range(random.choice([0, 1, 1, 2]))]
        disturb(log, random, me, kind)
        found = outcome(log.call, me, method, *arguments)
        assert found == outcome(getattr(plain, method), *arguments), (step, method, arguments)
        returned += found[0] != "raised"
    assert returned > 30
