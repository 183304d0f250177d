"""Which parts of the state of a `step` or a class are searched for a violation."""

import pytest

from benchmarks.everyday.classes import Queue
from benchmarks.everyday.histories import CASES, history_of
from gong import ILLEGAL, UNKNOWN, Model, model_of
from gong.checker.formal import check
from gong.checker.linearizability.search.lowering import native_search
from gong.checker.linearizability.user_models.provers import parts
from gong.checker.support.shrink_steps import Part, PartKind
from gong.checker.verifier.certificate import certify
from gong.checker.verifier.verify import verify
from tests.support.checker.turns import hold_back_exhaustive_search
from tests.support.strategies import operation

pytestmark = pytest.mark.skipif(native_search() is None, reason="no native engine in this build")


class Document(Model):
    """An update that loses may have written all the same, and then any newer version can win."""

    name, initial = "document", ((1, 0), False)

    def step(self, state, action):
        version, is_in_doubt = state
        if action.output is UNKNOWN or not action.output:
            return version, True
        wanted = tuple(action.value)
        if wanted == version or (is_in_doubt and wanted > version):
            return tuple(action.output), False
        return ILLEGAL


@pytest.mark.medium
def test_a_field_that_is_a_pair_is_a_part_as_a_whole(monkeypatch):
    hold_back_exhaustive_search(monkeypatch, turns=100, then_stops=True)
    updates = [([1, 0], [1, 1]), ([1, 0], None), ([1, 0], [1, 1])]
    history = [
        operation(n, "update", value, output, call=2 * n, return_=2 * n + 1)
        for n, (value, output) in enumerate(updates)
    ]
    monkeypatch.setattr(parts.InParts, "_candidates", lambda _: iter(()))
    verdict = check(history, Document(), shrink=False)
    assert verdict.is_confirmed
    assert verdict.counterexample.window[0].parts == (Part(PartKind.FIELD, (0,)),)


@pytest.mark.slow
@pytest.mark.parametrize(("bug", "seed"), [("lost", 20), ("late", 23)])
def test_a_violation_of_a_queue_class_is_proved_in_a_part_after_crashes(bug, seed):
    case = next(one for one in CASES if one.kind is Queue and one.operations == 500)
    history, model = history_of(case, bug, seed), model_of(Queue)
    verdict = check(history, model)
    assert verdict.is_confirmed
    assert verdict.counterexample.steps[1].parts[0] == Part(PartKind.FIELD, (0,))
    assert verify(history, certify(history, verdict, model=model.name), model) is None
