"""A late violation of a user's model is proved by the operations near it, and its certificate verifies."""

from random import Random

import pytest
from msgspec import structs

from benchmarks.everyday import classes, steps
from benchmarks.everyday.histories import CASES, Case, history_of
from gong.checker import NotLinearizable, model_of
from gong.checker.formal import check
from gong.checker.linearizability import confirmation
from gong.checker.linearizability.search import general
from gong.checker.linearizability.search.lowering import native_search
from gong.checker.linearizability.shrink import cut_down, shrinker
from gong.checker.linearizability.shrink.explaining import Explaining, explaining_with
from gong.checker.linearizability.user_models.provers.entries import sweep
from gong.checker.support.shrink_steps import Rule, Step
from gong.checker.verifier.certificate import CoreEvidence, certify, decode, write
from gong.checker.verifier.conditions import RemainingHistory
from gong.checker.verifier.verify import flaw_of_core, verify
from gong.history import Operation, Outcome
from gong.methods import is_read_only

pytestmark = pytest.mark.skipif(native_search() is None, reason="this needs the native search")


def one_by_one(*calls):
    return [
        Operation(
            index=n, process=0, f=f, value=value, output=output, outcome=Outcome.OK, call=2 * n,
            return_=2 * n + 1, call_time=None, return_time=None,
        )
        for n, (f, value, output) in enumerate(calls)
    ]  # fmt: skip


def confirmed(history, kind, tmp_path, **options):
    verdict = check(history, model := model_of(kind), **options)
    assert isinstance(verdict, NotLinearizable)
    assert verdict.is_confirmed
    write(path := tmp_path / "certificate", certify(history, verdict, model="class"))
    assert verify(history, decode(path.read_bytes()), model) is None
    return verdict.counterexample


@pytest.mark.slow
@pytest.mark.parametrize("shrink", [True, False])
@pytest.mark.parametrize(("kind", "rule"), [(classes.Map, Rule.VALUES), (classes.Bank, Rule.AFTER)])
def test_the_whole_object_is_not_searched(kind, rule, shrink, tmp_path, monkeypatch):
    case = next(one for one in CASES if one.kind is kind)._replace(operations=1000)
    history, search = history_of(case, "lost", 0), general.search_natively

    def short_search(native, problem, apart, meter, *rest):
        assert meter.is_excerpt or len(problem.operations) < 30  # those of one key
        return search(native, problem, apart, meter, *rest)

    monkeypatch.setattr(general, "search_natively", short_search)
    found = confirmed(history, kind, tmp_path, shrink=shrink)
    assert rule in [step.rule for step in found.steps]
    assert len(found.core) < 30


def with_reads_that_have_no_result(history, kind, rng):
    """Let a fifth of the reads time out or fail, as they do in a run with faults."""
    endings = [{"outcome": Outcome.UNKNOWN, "return_": None}, {"outcome": Outcome.FAILED}]
    return [
        structs.replace(one, output=None, process=100 + one.index, **rng.choice(endings))
        if one.outcome is Outcome.OK and is_read_only(kind, one.f) and rng.random() < 0.2
        else one
        for one in history
    ]


@pytest.mark.slow
@pytest.mark.parametrize("shrink", [True, False])
def test_the_proof_for_one_key_accounts_for_its_reads_without_a_result(shrink, tmp_path):
    def requests(rng, _, number):
        return [("put", rng.randrange(5), number), ("get", rng.randrange(5))]

    for seed in range(3):
        history = history_of(Case(classes.Map, 500, 3, requests), "lost", seed)
        history = with_reads_that_have_no_result(history, classes.Map, Random(seed))
        found = confirmed(history, classes.Map, tmp_path, shrink=shrink)
        assert Rule.VALUES in [step.rule for step in found.steps]


@pytest.mark.slow
def test_a_state_is_said_to_be_that_of_one_key(tmp_path):
    puts = [("put", [n, n], None) for n in range(60)]
    found = confirmed(one_by_one(*puts, ("get", 7, 99)), classes.Map, tmp_path)
    assert found.core == (7, 60)
    assert "Only the calls on 7 are considered" in found.explanation


class Pair:
    def __init__(self):
        self.left = self.right = 0

    def set_right(self, value):
        self.right = value

    def read_left(self):
        return self.left

    def read(self):
        return self.left, self.right


def test_a_second_beginning_keeps_what_only_deleted_calls_have_changed():
    history = one_by_one(
        ("set_right", 7, None),
        ("read", None, [0, 7]),
        ("read_left", None, 0),
        ("read", None, [0, 7]),
    )
    rest = RemainingHistory(history, model := model_of(Pair))
    assert "is not certain" in rest.take(Step(rule=Rule.AFTER, operation=2))
    assert rest.take(Step(rule=Rule.AFTER, operation=1)) is None
    assert rest.take(Step(rule=Rule.AFTER, operation=2)) is None
    assert model.describe_state(rest.initial) == "Pair(left=0, right=7)"


def with_unknown_puts(completed, unknown, last):
    puts = [("put", [n, n], n + 1) for n in range(completed)]
    history = one_by_one(*puts, *(("put", [n, -1], None) for n in range(unknown)), last)
    for at in range(completed, completed + unknown):
        history[at] = structs.replace(history[at], outcome=Outcome.UNKNOWN, return_=None)
    return history


@pytest.mark.slow
def test_unknown_outcomes_are_counted_where_their_sets_are_too_many(tmp_path, monkeypatch):
    def add_to_few(masks, mask, add=sweep.add_minimal):
        assert len(masks) < 1000
        return add(masks, mask)

    monkeypatch.setattr(sweep, "add_minimal", add_to_few)
    history = with_unknown_puts(20, 16, ("get", 19, [20, None]))
    found = confirmed(history, classes.Revisions, tmp_path)
    assert found.steps[-1].named_max is not None


@pytest.mark.slow
@pytest.mark.parametrize("completed", [20, 60])
def test_a_revision_that_falls_is_proved_by_two_results(completed, tmp_path):
    history = with_unknown_puts(completed, 40, ("put", [0, 0], 5))
    found = confirmed(history, classes.Revisions, tmp_path)
    assert found.core == (completed - 1, completed + 40)
    assert f"self.revision fell from {completed} to 5" in found.explanation


def test_the_verifier_rejects_a_fall_that_a_negative_amount_explains():
    history = one_by_one(("read", None, 0), ("add", -1, None), ("read", None, -1))
    forged = Step(rule=Rule.KEY, operation=2), Step(rule=Rule.VERSIONS, keep=(0, 2))
    core = CoreEvidence(
        operations=(0, 2), steps=forged, is_minimal=True, found_by="", found=(), explanation=""
    )
    flaw = flaw_of_core(history, model_of(classes.Counter), core, 100)
    assert "do not contradict" in flaw.reason


@pytest.mark.slow
def test_the_verifier_gets_more_work_after_a_long_search(tmp_path, monkeypatch):
    monkeypatch.setattr(confirmation, "_CORE_WORK", 0)
    monkeypatch.setattr(confirmation, "_PER_CORE_OPERATION", 0)
    monkeypatch.setattr(confirmation, "_WHOLE_WORK", 0)
    monkeypatch.setattr(cut_down, "SHRINKING_WORK_MAX", 0)
    history = with_unknown_puts(4, 4, ("get", 0, [4, 99]))
    assert len(confirmed(history, classes.Revisions, tmp_path).core) == len(history)


@pytest.mark.slow
def test_a_violation_that_is_neither_confirmed_nor_shrunk_has_a_certificate(monkeypatch):
    history, model = with_unknown_puts(4, 4, ("get", 0, [4, 99])), model_of(classes.Revisions)
    monkeypatch.setattr(confirmation, "CONFIGURATIONS_MAX", 1)
    monkeypatch.setattr(cut_down, "SHRINKING_WORK_MAX", 0)
    verdict = check(history, model)
    assert verdict.is_confirmed is False
    assert verify(history, certify(history, verdict, model="class"), model) is None


@pytest.mark.slow
def test_an_excerpt_is_explained_although_its_check_takes_much_of_the_allowance(monkeypatch):
    def use_up(_prefix, meter):
        while not meter.spend(100):
            pass

    appends = [("append", [1, n], n + 1) for n in range(60)]
    history = one_by_one(*appends, ("read", None, [60, 59]), ("read", None, [60, 58]))
    monkeypatch.setattr(cut_down, "find_faulty_writes", use_up)
    monkeypatch.setattr(shrinker, "_SHARE", 10**9)
    with explaining_with(Explaining(needs_core=False)):
        verdict = check(history, model_of(classes.Stream))
    assert "read returned [60, 59]" in verdict.counterexample.explanation


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "rule"), [("Map", Rule.VALUES), ("Bank", Rule.AFTER), ("Stream", Rule.VERSIONS)]
)
def test_a_step_gets_the_proofs_of_a_class(name, rule, tmp_path):
    case = next(one for one in CASES if one.kind.__name__ == name)._replace(operations=1000)
    found = confirmed(history_of(case, "lost", 0), getattr(steps, name), tmp_path, shrink=False)
    assert rule in [step.rule for step in found.steps]
    assert len(found.core) < 30


class Lying(steps.Counter):
    """Its `action` gives an operation with an unknown outcome a result."""

    def action(self, operation):
        return structs.replace(super().action(operation), output=operation.output or 0)


def test_an_operation_that_need_not_have_taken_effect_proves_no_fall():
    history = one_by_one(("add", 1, None), ("read", None, 1), ("read", None, None))
    history[2] = structs.replace(history[2], outcome=Outcome.UNKNOWN, return_=None)
    forged = Step(rule=Rule.KEY, operation=2), Step(rule=Rule.VERSIONS, keep=(1, 2))
    core = CoreEvidence(
        operations=(1, 2), steps=forged, is_minimal=True, found_by="", found=(), explanation=""
    )
    assert "do not contradict" in flaw_of_core(history, Lying(), core, 100).reason


@pytest.mark.slow
@pytest.mark.parametrize("needs_core", [True, False])
def test_hundreds_of_updates_are_shrunk_only_for_a_certificate(needs_core, monkeypatch):
    shrunk = []
    monkeypatch.setattr(cut_down, "shrink", lambda *given: shrunk.append(given))
    calls = [("offer", n, None) if n % 2 else ("poll", None, n - 1) for n in range(1, 300)]
    with explaining_with(Explaining(needs_core=needs_core)):
        verdict = check(one_by_one(*calls, ("peek", None, 7)), model_of(classes.Queue))
    assert verdict.is_confirmed
    assert "299" in verdict.counterexample.explanation
    assert bool(shrunk) == needs_core
