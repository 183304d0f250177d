"""The steps of an explanation contradict each other, or its text says that they are only a part."""

import random
from collections import Counter
from functools import cache
from math import inf

import pytest
from msgspec.structs import replace

import gong
from gong.checker import ILLEGAL, UNKNOWN, NotLinearizable, cut_down
from gong.checker.explain.diagnosis.own_models import difference_in_part
from gong.checker.explain.findings import mention
from gong.checker.formal import check
from gong.checker.support.shrink_steps import Part, PartKind
from gong.history import Operation, Outcome
from tests.support.checker.brute_force import exhaustive
from tests.support.checker.generated_models import generate

PART = "only a part"


class Snapshot:
    def __init__(self, width=3):
        self.slots = [0] * width

    def update(self, slot, value):
        self.slots[slot] = value

    def scan(self):
        return list(self.slots)


class Cache:
    def __init__(self):
        self.entries = {}

    def put(self, name, value):
        self.entries[name] = value

    def get(self, name):
        return self.entries.get(name)

    def items(self):
        return dict(self.entries)


def recorded(rng, count, request):
    """Interleave three clients. `request` returns a name, an argument, and a generator of the result."""
    running, rows, time = {}, [], 0
    while len(rows) < count or running:
        process, time = rng.randrange(3), time + 1
        if process in running:
            try:
                next(running[process][-1])
            except StopIteration as end:
                rows.append((*running.pop(process)[:-1], end.value, time, process))
        elif len(rows) < count:
            running[process] = time, *request(process, 100 + time)
    return [
        Operation(
            index=index, process=process, f=f, value=value, output=output, outcome=Outcome.OK,
            call=call, call_time=call, return_=end, return_time=end,
        )
        for index, (call, f, value, output, end, process) in enumerate(sorted(rows))
    ]  # fmt: skip


def recorded_in_turn(*rows):
    return [
        Operation(
            index=at, process=0, f=f, value=value, output=output, outcome=Outcome.OK, call=2 * at,
            call_time=0, return_=2 * at + 1,
        )
        for at, (f, value, output) in enumerate(rows)
    ]  # fmt: skip


def torn_scans(rng, count, width=3, *, repeats=False):
    slots = [0] * width

    def update(slot, value):
        yield
        slots[slot] = value

    def scan():
        found = []
        for slot in range(width):
            yield from [None] * (1 + 6 // width)
            found.append(slots[slot])
        return found

    def request(process, unique):
        value = [rng.randrange(width), rng.randrange(4) if repeats else unique]
        return ("update", value, update(*value)) if process else ("scan", None, scan())

    return recorded(rng, count, request), gong.model_of(Snapshot, width)


def careless_cache(rng, count):
    """Some puts are lost, and some reads use the contents from before the last put."""
    versions = [{}]

    def put(name, value):
        yield
        versions.append(versions[-1] | ({name: value} if rng.random() < 0.9 else {}))

    def read(name):
        yield
        entries = rng.choice(versions[-2:]) if rng.random() < 0.2 else versions[-1]
        return entries if name is None else entries.get(name)

    def request(_, unique):
        name = rng.choice("abcd")
        return rng.choice(
            [
                ("put", [name, unique], put(name, unique)),
                ("put", [name, unique], put(name, unique)),
                ("get", name, read(name)),
                ("items", None, read(None)),
            ]
        )

    return recorded(rng, count, request), gong.model_of(Cache)


def can_be_explained(history, model, listed):
    """Whether the listed results are possible if each other operation has any result, or never happens."""

    @cache
    def continues(left, state):
        required = [history[at] for at in left & listed if history[at].return_ is not None]
        end = min((one.return_ for one in required), default=None)
        for one in (history[at] for at in left if required and history[at].call < end):
            action = model.action(one)
            after = model.after(
                state, action if one.index in listed else replace(action, output=UNKNOWN)
            )
            later = frozenset(at for at in left if (history[at].return_ or inf) > one.call)
            if after is not ILLEGAL and continues(later - {one.index}, after):
                return True
        return not required

    return continues(frozenset(range(len(history))), model.initial)


def violations(make, seeds):
    for seed in seeds:
        history, model = make(random.Random(seed))
        if isinstance(verdict := check(history, model), NotLinearizable):
            found = verdict.counterexample
            yield history, model, found, frozenset(step.operation for step in found.timeline)


@pytest.mark.slow
@pytest.mark.parametrize(
    "make",
    [
        lambda rng: torn_scans(rng, 16),
        lambda rng: careless_cache(rng, 16),
    ],
    ids=["torn scans", "cache"],
)
def test_no_omitted_operation_can_resolve_the_contradiction_of_the_steps(make):
    count = 0
    for history, model, found, listed in violations(make, range(40)):
        count += 1
        assert PART not in found.explanation, found.explanation
        assert not exhaustive([history[at] for at in listed], model), found.explanation
        assert not can_be_explained(history, model, listed), found.explanation
    assert count >= 10


@pytest.mark.slow
def test_the_steps_have_no_order_even_if_values_repeat():
    found = list(violations(lambda rng: torn_scans(rng, 20, repeats=True), range(30)))
    assert len(found) >= 5
    for history, model, example, listed in found:
        assert PART not in example.explanation, example.explanation
        assert not exhaustive([history[at] for at in listed], model), example.explanation


@pytest.mark.slow
def test_the_steps_of_a_torn_scan_have_its_sources_and_the_update_that_is_blamed():
    for history, _, found, listed in violations(lambda rng: torn_scans(rng, 30), range(15)):
        written = {history[at].value[1] for at in listed if history[at].f == "update"}
        assert written | {0} >= set(history[found.operation].output), found.explanation
        if expected := found.details.headline.partition("the model expects ")[2]:
            assert int(expected.rstrip(".")) in written | {0}, found.explanation
        assert "lacks" not in found.details.headline or len(listed) > 5, found.explanation


@pytest.mark.slow
def test_a_scan_with_too_many_sources_keeps_the_updates_that_force_the_order():
    counts = Counter()
    for history, _, found, listed in violations(lambda rng: torn_scans(rng, 60, 12), range(6)):
        counts[PART in found.explanation] += 1
        scan, updates = (
            history[found.operation],
            [history[at] for at in listed if history[at].value],
        )
        seen = [one for one in updates if one.value[1] in scan.output]
        missed = [one for one in updates if one not in seen]
        assert any(one.return_ < other.call for one in missed for other in seen), found.explanation
        assert len(listed) < 14, found.explanation
    assert counts[True] > 0


@pytest.mark.slow
def test_the_steps_of_a_generated_model_have_no_order_unless_they_are_called_a_part():
    counts = Counter()
    for seed in range(60):
        generated, rng = generate(seed), random.Random(seed)
        correct = generated.history(rng, operations=24, clients=3, unknown=0.1)
        history = generated.with_other_result(correct, rng)
        if isinstance(verdict := check(history, generated.model()), NotLinearizable):
            found = verdict.counterexample
            counts[is_part := PART in found.explanation] += 1
            steps = [
                replace(history[step.operation], index=at) for at, step in enumerate(found.timeline)
            ]
            assert is_part or not generated.is_linearizable(steps), (seed, found.explanation)
    assert counts[False] > counts[True]


@pytest.mark.medium
def test_the_steps_of_a_built_in_model_have_the_read_that_orders_two_appends():
    history = recorded_in_turn(
        ("append", "<a>", None), ("append", "<b>", None), ("get", None, "<b><a>")
    )
    for shrink in (True, False):
        assert len(check(history, "kv", shrink=shrink).counterexample.timeline) == 3


@pytest.mark.medium
def test_steps_that_were_not_shrunk_are_called_a_part():
    rows = [("update", [at % 3, at], None) for at in range(1, 14)]
    history = recorded_in_turn(*rows, ("scan", None, [9, 13, 11]))
    model = gong.model_of(Snapshot)
    brief = check(history, model, shrink=False)
    assert PART in brief.counterexample.explanation
    assert PART not in cut_down(history, brief, model).counterexample.explanation


@pytest.mark.medium
def test_a_null_result_is_shown():
    history = recorded_in_turn(("put", ["a", 1], None), ("get", "a", None))
    for shrink in (True, False):
        text = check(history, gong.model_of(Cache), shrink=shrink).counterexample.explanation
        assert 'get "a" returned null' in text
        assert 'put ["a", 1] returned' not in text


@pytest.mark.parametrize(("proved", "place"), [("a", ("a",)), ("b", None)])
def test_a_proof_about_one_key_does_not_blame_another(proved, place):
    model, (read,) = gong.model_of(Cache), recorded_in_turn(("items", None, {"a": 1, "b": 2}))
    state = model.initial
    for entry in (["a", 3], ["b", 2]):
        state = model.after(state, gong.Action("put", entry))
    parts = [Part(PartKind.KEY, (proved,))]
    found = difference_in_part(mention(read, model), [state], [read], parts).difference
    assert (found and found.place) == place
