"""What an explanation claims is true of the history: each kind is held to every order.

The sentences have a fixed form, so what they claim can be read off and compared with all states that the
object can have been in. `GONG_BUDGET` multiplies the number of histories.
"""

import os
import random
import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from math import inf
from typing import get_args

import pytest
from msgspec import structs

from gong.checker import ILLEGAL, Anomaly, Model, NotLinearizable
from gong.checker.budget import Budget, Meter
from gong.checker.explain.diagnosis import diagnose
from gong.checker.explain.findings import (
    Counted,
    Cycle,
    Differs,
    FaultyWrites,
    Finding,
    Incompatible,
    InvalidPrefix,
    LongestPrefix,
    NoLinearizationPoint,
    NoSource,
    NotInOrder,
    OverwritesNeededValue,
    Skipped,
    SuffixRuleBroken,
    SwappedTwice,
    TakenTooOften,
    TooManyHolders,
    WronglyRefused,
)
from gong.checker.explain.wording import one_of
from gong.checker.formal import check
from gong.checker.linearizability import columnar
from gong.checker.linearizability.key_engine import Refuted
from gong.checker.linearizability.plan import key_engines
from gong.checker.linearizability.search import NATIVE, culprit, general
from gong.checker.linearizability.search.lowering import native_search
from gong.checker.linearizability.shrink import core_explanation
from gong.checker.linearizability.streaming.checker import StreamingChecker
from gong.checker.linearizability.streaming.recent import RecentOperations
from gong.checker.verdict import Counterexample
from gong.checker.verifier.conditions import RemainingHistory
from gong.checker.verifier.items import Item
from gong.history import Operation, pair
from tests.support.checker.anomalies import hold_name, hold_steps
from tests.support.checker.brute_force import exhaustive
from tests.support.checker.event_streams import events_of, spoilt
from tests.support.checker.findings import Scene, hold, hold_diagnosis
from tests.support.checker.generators import KINDS, absurd, histories, legal_history
from tests.support.strategies import operation

BUDGET = int(os.environ.get("GONG_BUDGET", "1"))


def scene_of(
    part: Sequence[Operation], model: Model, found: Counterexample, words: str
) -> tuple[Scene, Item]:
    """Of the whole history, or of what is left after the steps to the core."""
    rest = RemainingHistory(list(part), model)
    if re.search("left out|considered|count as part of", words):
        for step in found.steps[1:]:
            assert rest.take(step) is None
    culprit = rest.items[found.operation]
    items = [i for i in rest.items.values() if i is not culprit and i.call < culprit.end]
    return Scene(items, rest.initial, rest.after), culprit


def claim(part: Sequence[Operation], model: Model, found: Counterexample) -> str:
    """Hold each sentence to the truth; says what the last one was about."""
    words = found.explanation
    scene, culprit = scene_of(part, model, found, words)
    visits = scene.visits()
    allowing = [(done, s) for done, s in visits if scene.after(s, culprit.action) is not ILLEGAL]

    told = re.search(r" could only be (.*?)\.(?: [A-Z]|$)", words)
    if told is not None:
        needed = {item.index for item in scene.items if item.end < culprit.end}
        possible = {model.describe_states(state) for done, state in visits if needed <= done}
        assert told[1] == one_of(possible), words

    def named(pattern: str) -> list[int]:
        numbers = re.findall(r"\d+", re.search(pattern, words)[1])
        return [found.timeline[int(number) - 1].operation for number in numbers]

    if "No earlier state allows" in words:
        assert not allowing, words
        return "never"
    if "was possible at the start" in words:
        assert scene.after(scene.initial, culprit.action) is not ILLEGAL, words
        if "no longer after" not in words:
            return "at first"
        (undoing,) = named(r"no longer after (step \d+)")
        assert not any(undoing in done for done, _ in allowing), words
        return "at first, and undone"
    if "The last operation that could" in words:
        (undoing,) = named(r"and its effect .*? (step \d+)")
        assert not any(undoing in done for done, _ in allowing), words
        return "undone" if "been undone" in words else "no longer held"
    if "could lead to a state that allows" in words:
        actions = {item.index: item.action for item in scene.items}
        for index in named(r"(Steps? [\d, and]+) could lead"):
            made = {scene.after(state, actions[index]) for _, state in scene.visits(in_time=False)}
            made.discard(ILLEGAL)
            assert any(scene.after(state, culprit.action) is not ILLEGAL for state in made), words
        return "no room"
    return "nothing"


@pytest.mark.medium
@pytest.mark.parametrize("name", KINDS)
@pytest.mark.parametrize("engine", ["reference", "native"])
def test_the_search_explains_a_history_correctly(name: str, engine: str) -> None:
    model, claims = KINDS[name].model, Counter[str]()
    for part in histories(name, 60 * BUDGET, seed=21):
        verdict = check(part, model, engine=engine, shrink=False)
        if isinstance(verdict, NotLinearizable):
            claims[claim(part, model, verdict.counterexample)] += 1
    assert claims["nothing"] == 0
    assert len(claims) > 1


@pytest.mark.slow
@pytest.mark.parametrize("name", KINDS)
def test_the_explanation_of_a_core_is_true(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """The words of the search again, about the few operations that were left."""
    monkeypatch.setattr(core_explanation, "diagnose", lambda *_: None)
    model, claims = KINDS[name].model, Counter[str]()
    for part in histories(name, 100 * BUDGET, seed=22):
        verdict = check(part, model, engine="reference")
        if isinstance(verdict, NotLinearizable):
            claims[claim(part, model, verdict.counterexample)] += 1
    assert len(claims) > 1


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name in KINDS if name != "owned-mutex"])
def test_the_explanation_of_an_alarm_is_true(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """Of states to which only operations without an answer lead, it need not speak."""
    monkeypatch.setattr(RecentOperations, "diagnose", lambda *_: None)
    model, alarms = KINDS[name].model, 0
    for part in histories(name, 60 * BUDGET, seed=23):
        stream = StreamingChecker(model, has_ties=False, trial_min=1, trial_growth=1)
        events = events_of(random.Random(1), part)
        rang = next((at for at, event in enumerate(events) if stream.feed(event)), None)
        if rang is None:
            continue
        (alarm,) = stream.alarms
        rest = RemainingHistory(pair(enumerate(events[: rang + 1])).operations, model)
        culprit = rest.items[alarm.operation]
        items = [i for i in rest.items.values() if i is not culprit and i.end < inf]
        needed = {item.index for item in items if item.end < culprit.end}
        visits = Scene(items, rest.initial, rest.after).visits()
        possible = {model.describe_states(state) for done, state in visits if needed <= done}
        if "unless an operation with unknown outcome" not in alarm.explanation:
            told = alarm.explanation.split("could only be ")[1].removesuffix(".")
            assert told == one_of(possible), alarm
        elif " more" not in alarm.explanation:
            assert all(state in alarm.explanation for state in possible), alarm
        alarms += 1
    assert alarms > 3 * BUDGET


@pytest.mark.slow
@pytest.mark.parametrize("name", ["mutex", "set", "set-read"])
def test_operation_counts_in_the_explanation_of_a_long_history_are_correct(
    name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Of one element, also where reads of everything are among what is left."""
    monkeypatch.setattr(core_explanation, "diagnose", lambda *_: None)
    kind, counted = KINDS[name], 0
    if name != "mutex":
        kind = replace(kind, values=lambda _: 0)
    for seed in range(60 * BUDGET):
        rng = random.Random(f"{name} {seed}")
        part = spoilt(rng, legal_history(rng, kind, 60, processes=8))
        verdict = check(part, kind.model, engine="reference")
        if not isinstance(verdict, NotLinearizable):
            continue
        words = verdict.counterexample.explanation
        found = re.search(r"end of step (\d+), (\d+) (\w+?)s? and (\d+) (\w+?)s? had", words)
        if found is None:
            continue
        last = part[verdict.counterexample.timeline[int(found[1]) - 1].operation].return_
        assert last is not None
        done = Counter(o.f for o in part if o.output is not False and (o.return_ or 0) <= last)
        assert [done[found[3]], done[found[5]]] == [int(found[2]), int(found[4])], words
        counted += 1
    assert counted > 2 * BUDGET


OF_DIAGNOSES_ONLY = {Skipped, SwappedTwice, TakenTooOften, TooManyHolders, WronglyRefused}

OF_ENGINES = {
    kind
    for kind in get_args(Finding)
    if kind not in OF_DIAGNOSES_ONLY
    and kind not in {NoLinearizationPoint, InvalidPrefix, Incompatible, Counted}
    and kind not in {Differs, FaultyWrites}  # only custom models have them, and they have no engine
    and kind
    not in {SuffixRuleBroken, NotInOrder, OverwritesNeededValue, LongestPrefix, NoSource, Cycle}
}


@pytest.mark.slow
def test_engine_findings_are_true() -> None:
    """Each kind of finding, and each comes up."""
    found = Counter[type]()
    for name, kind in KINDS.items():
        for number, history in enumerate(histories(name, 500 * BUDGET, seed=24)):
            made_up = absurd(random.Random(f"{name} {number}"), history)
            for part in (history, made_up):
                for engine in key_engines(kind.model):
                    answer = engine.decide(part, kind.model)
                    if isinstance(answer, Refuted) and answer.finding is not None:
                        operations = answer.counterexample.operations
                        hold(answer.finding, part, kind.model, operations)
                        found[type(answer.finding)] += 1
    assert set(found) - {Incompatible} == OF_ENGINES, (OF_ENGINES - set(found), found)


@pytest.mark.slow
@pytest.mark.skipif(native_search() is None, reason="no native engine in this build")
@pytest.mark.parametrize("work", [300_000, -1])
def test_search_findings_are_true(work: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """Also where it has no time to look for the first operation without a place."""
    monkeypatch.setattr(culprit, "_PLAIN_WORK", -1)
    monkeypatch.setattr(culprit, "EXTRA_WORK", work)
    found = Counter[type]()
    for name, kind in KINDS.items():
        for part in histories(name, 60 * BUDGET, seed=31):
            _, answer = general.search_key(part, kind.model, Meter(Budget()), NATIVE)
            if isinstance(answer, Refuted) and answer.finding is not None:
                hold(answer.finding, part, kind.model, answer.counterexample.operations)
                found[type(answer.finding)] += 1
    assert set(found) == (
        {NoLinearizationPoint} if work > 0 else {NoLinearizationPoint, InvalidPrefix}
    )


def bad_histories(name: str, count: int, seed: int) -> Iterator[list[Operation]]:
    for number, history in enumerate(histories(name, count, seed=seed)):
        for part in (history, absurd(random.Random(f"{name} {number}"), history)):
            is_refused = name != "counter" and any(o.output == -1 for o in part)  # as a sentinel
            if not is_refused and isinstance(
                check(part, KINDS[name].model, shrink=False), NotLinearizable
            ):
                yield part


@pytest.mark.slow
def test_the_name_and_the_steps_are_true_whichever_engine_found_the_violation() -> None:
    names = Counter[Anomaly]()
    for name, kind in KINDS.items():
        for part in bad_histories(name, 100 * BUDGET, seed=25):
            for options in (
                {},
                {"shrink": False},
                {"engine": "reference"},
                {"engine": "reference", "shrink": False},
            ):
                details = check(part, kind.model, **options).counterexample.details
                hold_steps(details, part)
                hold_name(details, part, kind.model)
                names[details.anomaly] += 1
    assert set(names) == set(Anomaly) - {Anomaly.SESSION_GAP}


@pytest.mark.slow
def test_a_diagnosis_holds_for_the_whole_history_and_is_never_a_false_positive() -> None:
    found = Counter[type]()
    for name, kind in KINDS.items():
        for number, history in enumerate(histories(name, 200 * BUDGET, seed=26)):
            for part in (history, absurd(random.Random(f"{name} {number}"), history)):
                findings = list(filter(None, (diagnose(part, kind.model, [o.index]) for o in part)))
                findings += filter(None, [diagnose(part, kind.model, range(len(part)))])
                assert not findings or not exhaustive(part, kind.model), (findings[0], part)
                for finding in findings:
                    hold_diagnosis(finding, part, kind.model)
                    found[type(finding)] += 1
    assert set(found) >= OF_DIAGNOSES_ONLY


def after_writing_nothing(history: Sequence[Operation]) -> list[Operation]:
    """Null was there before, and is written again: nobody can say which of both a cas has found."""
    later = [
        structs.replace(
            each,
            index=each.index + 1,
            call=each.call + 2,
            return_=None if each.return_ is None else each.return_ + 2,
        )
        for each in history
    ]
    return [operation(0, "write", None, call=0, return_=1, process=99), *later]


@pytest.mark.slow
@pytest.mark.skipif(not columnar.IS_NATIVE, reason="no native engine in this build")
def test_results_that_the_columnar_engine_calls_incompatible_have_no_order() -> None:
    """Whatever other reads returned: without these there is no order either."""
    model, told = KINDS["cas-register"].model, 0
    for history in histories("cas-register", 5000 * BUDGET, seed=32):
        part = after_writing_nothing(history)
        verdict = check(part, model, shrink=False)
        if not isinstance(verdict, NotLinearizable):
            continue
        words = verdict.counterexample.explanation
        if "operations contradict each other" in words:
            named = {step.operation for step in verdict.counterexample.timeline}
            left = [o for o in part if o.index in named or not model.is_observer(model.action(o))]
            assert not exhaustive(left, model), words
            told += 1
    assert told > 3 * BUDGET
