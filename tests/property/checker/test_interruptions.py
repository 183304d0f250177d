"""A check that is interrupted anywhere gives the true verdict or "undecided", and its evidence verifies.

The clock and the memory gauge are fakes that count how often they are read, and native code consults them at
every step and allocation. Each history is checked once to count the readings, and then again with a limit
reached at randomly chosen readings. `GONG_BUDGET=20` takes twenty times as many histories.
"""

import math
import os
import random
from collections import Counter
from collections.abc import Callable, Iterator
from functools import partial
from importlib import import_module
from types import SimpleNamespace
from typing import Final

import pytest

from gong.checker import Budget, Model, StreamingChecker, VerdictKind, find_model
from gong.checker.budget import Meter
from gong.checker.follow_up.weaker_orders import with_weaker_orders
from gong.checker.formal import check
from gong.checker.limits import LimitReached, limited
from gong.checker.linearizability.key_engine import Accepted, Declined, KeyEngine
from gong.checker.linearizability.plan import key_engines
from gong.checker.linearizability.search.lowering import native_search
from gong.checker.verdict import NotLinearizable, Verdict
from gong.checker.verifier.certificate import certify
from gong.checker.verifier.verify import verify
from gong.history import Operation, Outcome, pair
from tests.support.checker.brute_force import exhaustive
from tests.support.checker.brute_force_sequential import has_order
from tests.support.checker.equal_items import equal_items
from tests.support.checker.event_streams import events_of
from tests.support.checker.few_elements import few_elements
from tests.support.checker.generators import KINDS, SPECIAL, histories, legal_history
from tests.support.checker.overlapping_items import NAMES
from tests.support.checker.session_histories import ask_register, lagging_history, with_another_read
from tests.support.checker.string_histories import texts

pytestmark = pytest.mark.slow

COUNT: Final = 12 * int(os.environ.get("GONG_BUDGET", "1"))
POINTS: Final = 5
"""Interruptions of each kind in each check."""

TIME_S: Final = 100.0
LIMITS: Final = Budget(time_limit_s=TIME_S, memory_limit_mb=1e6)
ENGINES: Final = ("auto", "reference", *(() if native_search() is None else ("native",)))

ALL_KINDS: Final = KINDS | SPECIAL
FAMILIES: Final = (*ALL_KINDS, *(f"equal {name}" for name in NAMES), "few elements", "equal pieces")

STEP_LIMITS: Final = (
    "linearizability.specialized.counters.different_steps._RISE_MAX",
    "linearizability.specialized.counters.different_steps._WAYS_MAX",
    "linearizability.specialized.dive._CHOICES_MAX",
    "linearizability.specialized.dive._TURNS_MIN",
    "linearizability.specialized.lowered._EASY",
    "linearizability.specialized.lowered._EASY_MIN",
    "linearizability.specialized.lowered._PROBE",
    "linearizability.specialized.lowered._PROBED_MAX",
    "linearizability.specialized.registers.recurring._TRIED_MAX",
    "linearizability.specialized.collections.greedy_matching._DETOURS_MIN",
    "linearizability.specialized.collections.greedy_matching._WAYS_MAX",
    "linearizability.specialized.set.reads._FLIPS_MAX",
    "linearizability.specialized.set.reads._LOOKED_AT_MAX",
    "linearizability.specialized.set.reads._ROUNDS_MAX",
    "linearizability.specialized.set.schedule._DEPTH_MAX",
    "linearizability.specialized.collections.unknown_removals._SETS_MAX",
    "linearizability.specialized.toggles._TRIED_MAX",
    "linearizability.search.culprit._QUESTIONS_MAX",
    "linearizability.search.reachability._TRIALS_MAX",
)
"""Every constant after which a search gives up."""

Case = tuple[list[Operation], Model, bool]
"""A history, its model, and whether it is linearizable."""


class Machine:
    """A clock that stands still until it jumps, and memory that is empty except for a while."""

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        self.readings = Counter[str]()
        self.jump_at, self.jump_s = math.inf, 0.0
        self.full_from, self.full_until = math.inf, math.inf

    def monotonic(self) -> float:
        self.readings["clock"] += 1
        return self.jump_s if self.readings["clock"] > self.jump_at else 0.0

    def resident_mb(self) -> float:
        self.readings["memory"] += 1
        return math.inf if self.full_from < self.readings["memory"] <= self.full_until else 0.0

    def interruptions(self, rng: random.Random, run: Callable[[], object]) -> Iterator[None]:
        """Arrange one interruption of `run` after another."""
        self.reset()
        run()
        readings = self.readings
        for _ in range(POINTS):
            self.reset()
            self.jump_at = rng.randint(1, max(1, readings["clock"]))
            # A short jump ends only the share of the time that one step of the check was given.
            self.jump_s = rng.choice((1.0, 0.6 * TIME_S, 2 * TIME_S))
            yield
            self.reset()
            self.full_from = rng.randrange(max(1, readings["memory"]))
            # A search that is stopped frees its memory, so that the next reading may show none in use.
            self.full_until = self.full_from + rng.choice((1, 1, 3, math.inf))
            yield
        self.reset()


def patch(monkeypatch: pytest.MonkeyPatch, name: str, value: object) -> None:
    module, _, attribute = name.rpartition(".")
    monkeypatch.setattr(import_module(f"gong.checker.{module}"), attribute, value)


@pytest.fixture
def machine(monkeypatch: pytest.MonkeyPatch) -> Machine:
    fake = Machine()
    clock = SimpleNamespace(monotonic=fake.monotonic)
    for name, value in {
        "budget.time": clock,
        "limits.monotonic": fake.monotonic,
        "budget.resident_bound_mb": lambda: math.inf,
        "budget.resident_mb": fake.resident_mb,
        "budget._MEMORY_EVERY_S": 0.0,
        "limits._NATIVE_INTERVAL_NS": 0,
        "limits._NATIVE_BATCH_BYTES": 0,
        "limits._EVERY": 1,
        "linearizability.search.wing_gong._POLL_EVERY": 1,
        "sequential.search._POLL_EVERY": 1,
    }.items():
        patch(monkeypatch, name, value)
    return fake


def cases(family: str, count: int = COUNT) -> Iterator[Case]:
    rng = random.Random(family)
    if family in ALL_KINDS:
        made = [(part, ALL_KINDS[family].model) for part in histories(family, count, seed=35)]
    elif family == "few elements":
        made = [few_elements(rng) for _ in range(count)]
    elif family == "equal pieces":
        names = ("append", "append", "put", "get", "get")
        made = [(texts(rng, 10, names), find_model("kv")) for _ in range(count)]
    else:
        made = [equal_items(rng, family.removeprefix("equal ")) for _ in range(count)]
    for part, model in made:
        if any(operation.outcome is Outcome.OK for operation in part):
            yield part, model, exhaustive(part, model)


def assert_sound(verdict: Verdict, case: Case) -> None:
    part, model, is_linearizable = case
    if verdict.kind is not VerdictKind.UNDECIDED:
        assert bool(verdict) is is_linearizable, part
    is_cut_down = isinstance(verdict, NotLinearizable) and verdict.counterexample.core
    if is_cut_down or verdict.kind is VerdictKind.LINEARIZABLE:
        assert verify(part, certify(part, verdict, model=model.name), model) is None, part


def answer_of(engine: KeyEngine, part: list[Operation], model: Model) -> bool | str:
    """Whether the engine accepts the history, or why it does not say."""
    try:
        with limited(Meter(LIMITS)):
            found = engine.decide(part, model)
    except LimitReached:
        return "stopped"
    return "declined" if isinstance(found, Declined) else isinstance(found, Accepted)


@pytest.mark.parametrize("family", FAMILIES)
def test_each_engine_by_itself(family: str, machine: Machine) -> None:
    """`check` seldom reaches the later engines of a model, because an earlier one decides."""
    rng, stopped = random.Random(family), 0
    for part, model, is_linearizable in cases(family):
        for engine in key_engines(model):
            run = partial(answer_of, engine, part, model)
            for _ in machine.interruptions(rng, run):
                answer = run()
                assert answer in (is_linearizable, "stopped", "declined"), (engine.name, part)
                stopped += answer == "stopped"
    assert stopped


@pytest.mark.parametrize("family", FAMILIES)
def test_a_whole_check_with_shrinking(family: str, machine: Machine) -> None:
    rng, seen = random.Random(family), set[VerdictKind]()
    for case in cases(family):
        run = partial(check, *case[:2], engine=rng.choice(ENGINES), budget=LIMITS)
        for _ in machine.interruptions(rng, run):
            verdict = run()
            machine.reset()
            assert_sound(verdict, case)
            seen.add(verdict.kind)
    assert VerdictKind.UNDECIDED in seen


@pytest.mark.parametrize("name", ALL_KINDS)
def test_a_valid_history_that_is_long_enough_for_windows(name: str, machine: Machine) -> None:
    rng, kind = random.Random(name), ALL_KINDS[name]
    for _ in range(COUNT // 12):
        part = legal_history(rng, kind, 80, processes=3, crashed=0.03)
        run = partial(check, part, kind.model, budget=LIMITS)
        for _ in machine.interruptions(rng, run):
            assert run().kind is not VerdictKind.NOT_LINEARIZABLE, part


@pytest.mark.parametrize("consistency", ["sequential", "mdl"])
@pytest.mark.parametrize("engine", ENGINES)
def test_other_consistency_models(consistency: str, engine: str, machine: Machine) -> None:
    rng, model, seen = random.Random(consistency), find_model("register"), set[VerdictKind]()
    for _ in range(4 * COUNT):
        part = lagging_history(rng, model, ask_register(2), operations=6, sessions=2, keys=1, lag=1)
        if any(operation.f == "read" for operation in part) and rng.random() < 0.6:
            part = with_another_read(rng, part)
        truth = has_order(part, model, consistency)
        run = partial(check, part, model, consistency=consistency, engine=engine, budget=LIMITS)
        for _ in machine.interruptions(rng, run):
            verdict = run()
            assert verdict.kind is VerdictKind.UNDECIDED or bool(verdict) is truth, part
            seen.add(verdict.kind)
        violation = check(part, model)
        if consistency == "sequential" and isinstance(violation, NotLinearizable):
            ask = partial(with_weaker_orders, part, violation, model, budget=LIMITS, engine=engine)
            for _ in machine.interruptions(rng, ask):
                assert ask().also["sequential"] in (truth, None), part
    assert seen == {VerdictKind.LINEARIZABLE, VerdictKind.NOT_LINEARIZABLE, VerdictKind.UNDECIDED}


@pytest.mark.parametrize("family", FAMILIES)
@pytest.mark.usefixtures("machine")
def test_step_limits(family: str, monkeypatch: pytest.MonkeyPatch) -> None:
    rng = random.Random(family)
    patch(monkeypatch, "linearizability.specialized.lowered._PART_MIN", 1)
    for case in cases(family, 3 * COUNT):
        part, model, is_linearizable = case
        for name in STEP_LIMITS:
            patch(monkeypatch, name, rng.choice((0, 1, 1, 2, 5)))
        for engine in key_engines(model):
            assert answer_of(engine, part, model) in (is_linearizable, "declined"), part
        verdict = check(part, model)
        assert_sound(verdict, case)
        certificate = certify(part, verdict, model=model.name)
        flaw = verify(part, certificate, model, configurations_max=rng.randrange(4))
        assert flaw is None or flaw.is_undecided, part


@pytest.mark.parametrize("name", KINDS)
def test_limits_of_the_streaming_checker(name: str) -> None:
    rng, seen = random.Random(name), set[VerdictKind]()
    for part, model, _ in cases(name, 4 * COUNT):
        events = events_of(rng, part)
        truth = check(pair(enumerate(events)).operations, model, shrink=False).kind
        checker = StreamingChecker(
            model,
            configurations_max=rng.choice((1, 2, 4, 16)),
            counts_max=rng.choice((1, 2)),
            lag_max=rng.choice((1, 4, 100)),
            trial_min=rng.choice((1, 3)),
        )
        for event in events:
            checker.feed(event)
        kind = checker.finish().kind
        assert kind in (truth, VerdictKind.UNDECIDED), events
        seen.add(kind)
    assert VerdictKind.UNDECIDED in seen
