"""The sweeps against trying every order, their replay against the models, their suspects against the verifier.

`GONG_BUDGET=200 pytest tests/property/checker/linearizability/columnar/test_sweeps.py` takes 20,000 histories of each kind.
"""

import os
import random
from collections import Counter
from collections.abc import Iterator
from dataclasses import replace
from itertools import count, islice
from types import SimpleNamespace
from typing import Any

import pytest

from benchmarks.built_in_models.grid_histories import OBJECTS, Cell, history_of
from gong.checker import Model, NotLinearizable, cut_down, find_model
from gong.checker.budget import Budget, Meter
from gong.checker.formal import check
from gong.checker.linearizability.columnar import IS_NATIVE, sweeps
from gong.checker.linearizability.excerpts import windows
from gong.checker.linearizability.plan import plan_of
from gong.checker.linearizability.witness import validate_order
from gong.checker.verifier.brute_force import has_order
from gong.checker.verifier.certificate import certify
from gong.checker.verifier.conditions import RemainingHistory
from gong.checker.verifier.verify import verify
from gong.history import History, Operation, Outcome
from gong.history.columns import Columns
from gong.history.files.columnar import columns_of
from tests.support.checker import native_replay
from tests.support.checker.brute_force import exhaustive
from tests.support.checker.engines import with_hint
from tests.support.checker.equal_items import equal_items
from tests.support.checker.few_elements import few_elements
from tests.support.checker.generators import KINDS, SPECIAL, histories
from tests.support.checker.overlapping_items import NAMES, tangled
from tests.support.checker.sweeps import swept_order

pytestmark = pytest.mark.skipif(not IS_NATIVE, reason="no native engine in this build")

COUNT = 100 * int(os.environ.get("GONG_BUDGET", "1"))

OF_ITEMS = [f"{how} {name}" for how in ("tangled", "equal") for name in NAMES]
OF_ELEMENTS = ["few elements", "set", "set-added-to", "set-read"]
ALL = sorted({*KINDS, *SPECIAL, *OF_ITEMS, *OF_ELEMENTS})
SWEPT = sorted(set(ALL) - {"priority-ties"})
"""Items with ties are pairs, which are not plain."""
ROUTED = [
    name for name, kind in (KINDS | SPECIAL).items() if "window" in plan_of(kind.model).on_columns
]
WINDOWED = sorted(
    {*ROUTED, *OF_ITEMS, *OF_ELEMENTS} - {"priority-ties", "kv-text", "kv-text-deleted"}
)
"""The sweep of a string names no culprit."""
EXACT = ("set", "mutex", "counter", "append-list", "list-of-few")


def drawn(kind: str) -> Iterator[tuple[list[Operation], Model]]:
    how, _, name = kind.partition(" ")
    if not name:
        yield from ((part, (KINDS | SPECIAL)[kind].model) for part in histories(kind, 10 * COUNT))
        return
    for rng in map(random.Random, count()):
        if how == "few":
            yield few_elements(rng)
        else:
            yield (tangled if how == "tangled" else equal_items)(rng, name)


def plain(kind: str, *, starts_empty=False) -> list[tuple[list[Operation], Model, Columns]]:
    """Those that a sweep takes."""
    found = (
        (part, model, columns)
        for part, model in drawn(kind)
        if not starts_empty or model.initial == type(model).initial
        if any(operation.outcome is Outcome.OK for operation in part)
        if (columns := columns_of(part)) is not None
        if sweeps.sweep_all(columns, model, Meter(Budget())) is not None
    )
    cases = list(islice(found, COUNT))
    assert len(cases) == COUNT
    return cases


@pytest.mark.medium
@pytest.mark.parametrize("kind", SWEPT)
def test_a_sweep_finds_only_valid_orders_and_finds_most_of_them(kind: str) -> None:
    answers: Counter[tuple[bool, bool]] = Counter()
    for part, model, columns in plain(kind):
        found = swept_order(columns, model)
        answers[exhaustive(part, model), found is not None] += 1
        assert found is None or validate_order(part, model, found) is None, part
    assert not answers[False, True]
    assert answers[False, False]
    assert answers[True, False] * 20 < answers[True, True]
    if kind.startswith("tangled") or kind in EXACT:
        assert not answers[True, False], "these do not guess"


@pytest.mark.medium
@pytest.mark.parametrize("unknown", [0.0, 0.1])
@pytest.mark.parametrize(
    ("name", "values"),
    [
        *((name, "few") for name in ("register", "cas-register", "kv", "kv append", "set all")),
        *((name, "distinct") for name in ("kv", "kv append")),
    ],
)
def test_a_sweep_gets_through_a_long_history_of_five_clients(
    name: str, values: str, unknown: float
) -> None:
    history = history_of(Cell(name, 5, 2_000, values, unknown, "valid"))
    columns, model = columns_of(history), find_model(name.split(maxsplit=1)[0])
    assert columns is not None
    assert swept_order(columns, model) is not None


@pytest.mark.medium
@pytest.mark.parametrize("kind", SWEPT)
def test_columnar_replay_agrees_with_the_model(kind: str) -> None:
    rng, believed = random.Random(kind), Counter[bool]()
    for part, model, columns in plain(kind, starts_empty=True):
        for slack in (0, 0, 0, 3):
            moments = [
                (rng.uniform(o.call - slack, o.return_ or 2 * len(part)), o.index)
                for o in part
                for _ in range(rng.choices((0, 1, 2), (1 if o.return_ else 30, 60, 1))[0])
            ]
            order = [index for _, index in sorted(moments)]
            is_right = validate_order(part, model, order) is None
            assert (native_replay.validate_order(columns, model, order) is None) is is_right, (
                part,
                order,
            )
            believed[is_right] += 1
    assert min(believed[True], believed[False]) > COUNT // 10


@pytest.mark.slow
@pytest.mark.parametrize("kind", [*OF_ITEMS, *OF_ELEMENTS, *NAMES])
def test_a_verdict_by_suspects_is_right_and_has_a_certificate(
    kind: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sweeps, "NARROW_ABOVE", 0)
    narrowed = 0
    for part, model, columns in plain(kind):
        swept = sweeps.sweep_all(columns, model, Meter(Budget()))
        narrowed += swept is not None and 0 < len(swept.suspects) < len(part)
        verdict = check(part, model)
        assert bool(verdict) is exhaustive(part, model.reading(part)), part
        assert verify(part, certify(part, verdict, model=model.name), model) is None, part
    assert narrowed > COUNT // 100


@pytest.mark.slow
@pytest.mark.parametrize("kind", WINDOWED)
def test_any_window_reports_only_real_violations_and_yields_a_certificate(
    kind: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(windows, "LENGTH_MIN", 1)
    accused = 0
    for part, model, columns in plain(kind):
        if model.reading(part) is not model:
            continue  # `check` has settled that before
        history = History(operations=part, columns=columns)
        members = [o.index for o in part if o.outcome is not Outcome.FAILED]
        by_return = sorted(members, key=columns.points[1].__getitem__)
        for culprit in members[-3:]:
            hint: Any = SimpleNamespace(stuck=by_return, culprit=culprit, suspects=[])
            verdict = with_hint(history, model, hint, "window")
            if verdict is None:
                continue
            assert not exhaustive(part, model), part
            as_found = replace(verdict.counterexample, is_brief=False)
            verdict = cut_down(part, replace(verdict, counterexample=as_found), model)
            assert as_found.window[-1] in verdict.counterexample.steps
            assert verify(part, certify(part, verdict, model=model.name), model) is None, part
            accused += 1
    # Only reads of everything tell the state of a set.
    assert accused or kind == "set"


@pytest.mark.medium
@pytest.mark.parametrize("kind", ALL)
def test_the_verifier_leaves_out_no_order_that_matters(kind: str) -> None:
    for part, model in islice(drawn(kind), COUNT):
        assert has_order(RemainingHistory(part, model), 10**6) is exhaustive(part, model), part


@pytest.mark.slow
@pytest.mark.parametrize("name", OBJECTS)
def test_longer_histories_on_several_keys_have_certificates(name: str) -> None:
    rng, model = random.Random(name), find_model(name.split(maxsplit=1)[0])
    for _ in range(COUNT // 10):
        cell = Cell(
            name,
            rng.choice((2, 3, 5)),
            rng.randrange(150, 400),
            rng.choice(("distinct", "few")),
            rng.choice((0.0, 0.02)),
            rng.choice(("valid", "anomaly")),
        )
        history = history_of(cell, keys=rng.choice((1, 2)))
        verdict = check(history, model)
        assert cell.flaw != "valid" or not isinstance(verdict, NotLinearizable), cell
        wrong = verify(history, certify(history, verdict, model=model.name), model)
        assert wrong is None or (wrong.is_undecided and cell.values == "few"), cell


@pytest.mark.slow
@pytest.mark.parametrize("flaw", ["valid", "altered", "anomaly"])
def test_a_store_with_deletes_and_many_clients_has_the_verdict_of_the_general_search(
    flaw: str,
) -> None:
    model = find_model("kv")
    for size in range(600, 600 + COUNT // 10):
        history = history_of(Cell("kv", 20, size, "distinct", 0.02, flaw))
        verdict = check(history, model)
        assert verdict.kind is check(history, model, engine="native", shrink=False).kind, size
        assert verify(history, certify(history, verdict, model=model.name), model) is None, size
