"""Which parts of the state of a `step` are searched for a violation."""

import pytest

from gong import ILLEGAL, UNKNOWN, Model
from gong.checker.formal import check
from gong.checker.linearizability.search.lowering import native_search
from gong.checker.linearizability.user_models.provers import parts
from gong.checker.support.shrink_steps import Part, PartKind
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
