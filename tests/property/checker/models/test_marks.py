"""A true mark or declaration never loses a verdict, on histories with crashes that need each search."""

from random import Random

import pytest

import gong
from benchmarks.custom_models import crash_histories, entry_classes
from benchmarks.custom_models.entries import history_of
from gong.checker.formal import check
from gong.checker.support.shrink_steps import Rule

pytestmark = pytest.mark.slow

READS = {
    entry_classes.Settings: ("get", "count"),
    entry_classes.Handles: ("owner",),
    entry_classes.Documents: ("load",),
}


def marked(kind):
    def forwarding(name):
        method = getattr(kind, name)
        return gong.read_only(lambda self, *arguments: method(self, *arguments))  # noqa: PLW0108 - the mark needs a new function

    return type(kind.__name__, (kind,), {name: forwarding(name) for name in READS[kind]})


def agreed_verdict(history, plain, declared, reads, engine):
    """Return the verdict with the declarations, which must be the verdict without them."""
    assert any(one.f in reads and one.return_ is None for one in history)
    expected = check(history, plain, engine=engine, shrink=False)
    verdict = check(history, declared, engine=engine, shrink=False)
    assert verdict.kind == expected.kind != "undecided"
    return verdict


def rules_of(verdict):
    return [step.rule for step in verdict.counterexample.steps]


@pytest.mark.parametrize("engine", ["auto", "native"])
@pytest.mark.parametrize("undone", [0, 40])
@pytest.mark.parametrize("kind", READS)
def test_marks_keep_the_verdict_of_a_class_of_separate_entries(kind, undone, engine):
    pytest.importorskip("gong.checker._native", reason="the reference search cannot decide these")
    history = history_of(kind, 0, operations=400, undone=undone)
    models = gong.model_of(kind), gong.model_of(marked(kind))
    verdict = agreed_verdict(history, *models, READS[kind], engine)
    assert bool(verdict) == (not undone)
    if undone:
        assert verdict.is_confirmed
        assert Rule.ENTRIES in rules_of(verdict)


@pytest.mark.parametrize("undone", [0, 40])
@pytest.mark.parametrize(("name", "read"), [("journal", "read"), ("directory", "lookup")])
def test_declared_observers_keep_the_verdict_of_a_step(name, read, undone):
    workload = crash_histories.WORKLOADS[name]

    class Declared(type(workload.model)):
        def is_observer(self, action):
            return action.f == read

    history = crash_histories.with_crashes(workload, Random(1), operations=400, undone=undone)
    verdict = agreed_verdict(history.operations, workload.model, Declared(), [read], "native")
    assert bool(verdict) == (not undone)
    if undone:
        assert verdict.is_confirmed
        assert Rule.PART in rules_of(verdict)
