"""Each specialized engine agrees with brute force on small histories of every shape.

`GONG_BUDGET=40 pytest tests/property/checker/linearizability/specialized/test_brute_force.py` takes 20,000 of each kind.
"""

import os
import random
from collections import Counter
from collections.abc import Sequence

import pytest
from msgspec import structs

from gong.checker import Model, find_model
from gong.checker.formal import check
from gong.checker.linearizability.key_engine import Accepted, Declined, Refuted
from gong.checker.linearizability.plan import key_engines
from gong.checker.linearizability.search.lowering import native_search
from gong.checker.linearizability.specialized import lowered
from gong.checker.linearizability.specialized.collections.exact_search import ExactCollectionSearch
from gong.checker.linearizability.specialized.lists.equal_pieces import EqualPieces
from gong.checker.linearizability.specialized.set.few_elements import FewElements
from gong.checker.linearizability.witness import validate_order
from gong.history import Operation
from tests.support.checker.engine_agreement import assert_right_answer
from tests.support.checker.equal_items import equal_items
from tests.support.checker.few_elements import few_elements
from tests.support.checker.generators import KINDS, SPECIAL, histories, legal_history
from tests.support.checker.overlapping_items import NAMES, tangled
from tests.support.checker.string_histories import texts
from tests.support.strategies import widened

pytestmark = pytest.mark.medium

BUDGET = int(os.environ.get("GONG_BUDGET", "1"))
ALL = KINDS | SPECIAL
KV = find_model("kv")


def judge(part: list[Operation], model: Model) -> Accepted | Refuted | Declined:
    answer: Accepted | Refuted | Declined = Declined("no engine")
    for engine in key_engines(model):
        answer = engine.decide(part, model)
        if not isinstance(answer, Declined):
            break
    return answer


def assert_right(part: list[Operation], model: Model) -> str:
    return assert_right_answer(part, model, judge(part, model))


@pytest.mark.slow
@pytest.mark.parametrize("name", ALL)
def test_engine_verdicts_match_brute_force(name: str) -> None:
    """Also: what it accepts replays, and what it points at is illegal by itself."""
    answers = Counter(
        assert_right(part, ALL[name].model) for part in histories(name, 500 * BUDGET, seed=1)
    )
    assert answers["accepted"] > 100 * BUDGET
    assert answers["refuted"] > 5 * BUDGET
    assert answers["declined"] < 100 * BUDGET


@pytest.mark.parametrize("name", ALL)
def test_widening_the_intervals_of_an_accepted_history_never_refutes_it(name: str) -> None:
    """A longer interval orders fewer operations; at most an engine can no longer tell."""
    model = ALL[name].model
    rng = random.Random(3)
    for part in histories(name, 60 * BUDGET, seed=2):
        if isinstance(judge(part, model), Accepted):
            wide = with_sessions(widened(part, rng), part)
            assert not isinstance(judge(wide, model), Refuted), wide


def with_sessions(wide: Sequence[Operation], part: Sequence[Operation]) -> list[Operation]:
    return [structs.replace(o, session=p.session) for o, p in zip(wide, part, strict=True)]


@pytest.mark.slow
@pytest.mark.parametrize("name", ALL)
def test_histories_of_an_atomic_object_are_never_refuted(name: str) -> None:
    """Too long to try all orders, but known to be legal."""
    kind = ALL[name]
    for seed in range(15 * BUDGET):
        rng = random.Random(f"{name} {seed}")
        crashed = rng.choice((0.0, 0.02)) if name != "priority-ties" else 0.0
        part = legal_history(rng, kind, 250, processes=rng.choice((3, 8, 20)), crashed=crashed)
        answer = judge(part, kind.model)
        assert not isinstance(answer, Refuted), answer
        if isinstance(answer, Accepted):
            assert validate_order(part, kind.model, answer.order) is None


@pytest.mark.parametrize("name", NAMES)
def test_items_that_conflict_only_in_combination_get_the_right_verdict(name: str) -> None:
    """Nothing is wrong with any one item of these histories; half of them are illegal."""
    answers: Counter[str] = Counter()
    for number in range(300 * BUDGET):
        part, model = tangled(random.Random(f"{name} {number}"), name)
        answers[assert_right(part, model)] += 1
    assert min(answers["accepted"], answers["refuted"]) > 80 * BUDGET
    assert answers["declined"] < 15 * BUDGET


@pytest.mark.skipif(native_search() is None, reason="no native engine in this build")
@pytest.mark.parametrize("name", NAMES)
def test_collections_with_equal_items_are_all_decided(name: str) -> None:
    """By the engine that is exact for them, whether or not another one could do it too."""
    answers: Counter[str] = Counter()
    for number in range(500 * BUDGET):
        part, model = equal_items(random.Random(f"{name} {number}"), name)
        answers[assert_right_answer(part, model, ExactCollectionSearch().decide(part, model))] += 1
    assert min(answers["accepted"], answers["refuted"]) > 50 * BUDGET
    assert not answers["declined"]


@pytest.mark.skipif(native_search() is None, reason="no native engine in this build")
@pytest.mark.parametrize("is_easy", [True, False])
def test_strings_of_equal_pieces_are_all_decided(
    monkeypatch: pytest.MonkeyPatch, *, is_easy: bool
) -> None:
    """Also where parts of them are judged first, as of long histories."""
    if not is_easy:
        try_parts(monkeypatch)
    answers: Counter[str] = Counter()
    names = ("append",) * 4 + ("put",) * 2 + ("delete",) + ("get",) * 4
    for number in range(500 * BUDGET):
        part = texts(random.Random(f"pieces {number}"), 10, names)
        if any(operation.f == "append" for operation in part):
            answers[assert_right_answer(part, KV, EqualPieces().decide(part, KV))] += 1
    assert answers["accepted"] > 300 * BUDGET
    assert answers["refuted"] > 15 * BUDGET
    assert not answers["declined"]


@pytest.mark.skipif(native_search() is None, reason="no native engine in this build")
def test_parts_of_stack_histories_get_the_right_verdict(monkeypatch: pytest.MonkeyPatch) -> None:
    try_parts(monkeypatch)
    answers: Counter[str] = Counter()
    for number in range(500 * BUDGET):
        part, model = equal_items(random.Random(f"part {number}"), "stack")
        answers[assert_right_answer(part, model, ExactCollectionSearch().decide(part, model))] += 1
    assert min(answers["accepted"], answers["refuted"]) > 50 * BUDGET


def try_parts(monkeypatch: pytest.MonkeyPatch) -> None:
    """Have every history tire the search at once."""
    monkeypatch.setattr(lowered, "_EASY", 0)
    monkeypatch.setattr(lowered, "_EASY_MIN", 0)
    monkeypatch.setattr(lowered, "_PART_MIN", 1)


@pytest.mark.skipif(native_search() is None, reason="no native engine in this build")
def test_sets_of_few_elements_are_all_decided() -> None:
    """By the engine that is exact for them, whether or not another one could do it too."""
    answers: Counter[str] = Counter()
    for number in range(500 * BUDGET):
        part, model = few_elements(random.Random(number))
        answers[assert_right_answer(part, model, FewElements().decide(part, model))] += 1
    assert min(answers["accepted"], answers["refuted"]) > 100 * BUDGET
    assert not answers["declined"]


@pytest.mark.slow
@pytest.mark.skipif(native_search() is None, reason="no native engine in this build")
def test_verdicts_on_long_histories_of_few_elements_match_the_general_search() -> None:
    """One read is altered in each. Here elements by themselves are followed far ahead, and remembered."""
    kind = KINDS["set-read"]
    answers: Counter[str] = Counter()
    for number in range(100 * BUDGET):
        rng = random.Random(number)
        crashed = rng.choice((0.0, 0.0, 0.03))
        part = legal_history(rng, kind, 200, processes=rng.choice((3, 4, 6)), crashed=crashed)
        looks = [o.index for o in part if o.f == "read" and o.return_ is not None]
        at = rng.choice(looks)
        seen = {*part[at].output} ^ {rng.randrange(3)}
        part[at] = structs.replace(part[at], output=sorted(seen))
        answer = FewElements().decide(part, kind.model)
        assert not isinstance(answer, Declined)
        is_legal = bool(check(part, kind.model, engine="native", shrink=False))
        assert is_legal is isinstance(answer, Accepted), number
        answers[type(answer).__name__] += 1
    assert min(answers["Accepted"], answers["Refuted"]) > 15 * BUDGET
