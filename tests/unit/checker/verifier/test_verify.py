"""The verifier: each condition has a history in which ignoring it would convict the innocent."""

import ast
from pathlib import Path

import pytest
from msgspec.structs import replace

from gong.checker import Action, Model, State, VerdictKind, find_model
from gong.checker.formal import check
from gong.checker.support.shrink_steps import Rule, Step
from gong.checker.verifier import (
    additions,
    brute_force as trying,
    conditions,
    entries,
    facts,
    items,
    verify as verify_module,
)
from gong.checker.verifier.certificate import CoreEvidence, OrderEvidence, certify, sealed
from gong.checker.verifier.verify import verify
from gong.history import Operation, Outcome
from tests.support.checker.certificates import (
    KEY,
    after,
    claim,
    idle,
    observers,
    reason,
    unobserved,
    until,
    values,
)
from tests.support.strategies import operation, timeline

CHAIN = timeline(("write", 1, None, 0, 1), ("cas", [1, 2], True, 2, 3), ("read", None, 2, 4, 5))
MISS = timeline(
    ("write", 1, None, 0, 1),
    ("write", 2, None, 2, 3),
    ("cas", [1, 3], False, 4, 5),
)
APPENDS = timeline(("put", "a", None, 0, 1), ("append", "b", None, 2, 3), ("get", None, "ab", 4, 5))
APPEND_AND_MISS = timeline(
    ("append", "a", None, 0, 1),
    ("put", 1, None, 3, 7),
    ("cas", ["a", "ab"], False, 4, 6),
)
QUEUE = timeline(("enqueue", 1, None, 0, 1), ("dequeue", None, None, 2, None))
UNKNOWN_TAKE = timeline(
    ("enqueue", 1, None, 0, 1),
    ("enqueue", 2, None, 2, 3),
    ("dequeue", None, None, 4, None),
    ("dequeue", None, 2, 5, 6),
)
SET = timeline(("add", 1, True, 0, 1), ("add", 2, True, 2, 3), ("read", None, [1, 2], 4, 5))
LIST = timeline(("append", 1, None, 0, 1), ("append", 2, None, 2, 3), ("read", None, [1, 2], 4, 5))
OVERLAP = timeline(("write", 1, None, 0, 3), ("write", 2, None, 1, 2), ("read", None, 1, 4, 5))


@pytest.mark.medium
@pytest.mark.parametrize(
    ("history", "model", "core", "step"),
    [
        (CHAIN, "cas-register", (1, 2), unobserved(0)),
        (CHAIN, "cas-register", (1, 2), values(0)),
        (CHAIN, "cas-register", (0, 2), observers(1)),
        (MISS, "cas-register", (0, 2), unobserved(1)),
        (MISS, "cas-register", (0, 2), values(1)),
        (APPENDS, "kv", (1, 2), values(0)),
        (APPEND_AND_MISS, "kv", (0, 2), values(1)),
        (APPEND_AND_MISS, "kv", (0, 2), unobserved(1)),
        (APPENDS, "kv", (0, 2), unobserved(1)),
        (UNKNOWN_TAKE, "fifo-queue", (0, 1, 3), idle(2)),
        (UNKNOWN_TAKE, "fifo-queue", (0, 1, 3), observers(2)),
        (UNKNOWN_TAKE, "fifo-queue", (0, 2, 3), values(1)),
        (SET, "set", (1, 2), values(0)),
        (LIST, "append-list", (1, 2), values(0)),
        (OVERLAP, "register", (2,), after(0)),
        (CHAIN, "cas-register", (2,), values(0, 1)),
        (QUEUE, "fifo-queue", (), after(0)),
        (CHAIN, "cas-register", (0, 1), observers(2, 7)),
        (CHAIN, "cas-register", (0, 1, 2), until(9)),
    ],
)
def test_a_violation_certificate_for_a_correct_history_is_rejected(
    history: list[Operation], model: str, core: tuple[int, ...], step: Step
) -> None:
    """Each step lacks its condition, or leaves too little."""
    assert check(history, find_model(model)).kind is VerdictKind.LINEARIZABLE
    assert reason(history, model, core, step)


STALE = timeline(
    ("write", 1, None, 0, 1),
    ("write", 2, None, 2, 3),
    ("write", 3, None, 4, 5),
    ("read", None, 1, 6, 7),
    ("read", None, 3, 8, 9),
)


@pytest.mark.parametrize(
    ("core", "steps"),
    [
        ((0, 1, 2, 3, 4), ()),
        ((0, 2, 3), (values(1), observers(4))),
        ((0, 2, 3), (until(3), unobserved(1))),
        ((2, 3), (until(3), unobserved(0, 1))),
        ((3,), (until(3), after(2))),
        ((3,), (until(3), Step(rule=Rule.AFTER, operation=2))),
        ((0, 1, 3), (Step(rule=Rule.OBSERVERS, keep=(3,)), Step(rule=Rule.VALUES, keep=(0, 1, 3)))),
    ],
)
def test_a_violation_can_be_proved_by_several_certificates(
    core: tuple[int, ...], steps: tuple[Step, ...]
) -> None:
    assert verify(STALE, claim(STALE, "register", core, *steps), find_model("register")) is None


def test_a_core_that_is_not_what_the_steps_leave_is_refused() -> None:
    assert "do not lead to" in reason(STALE, "register", (0, 3), until(3))


def test_a_core_that_can_be_explained_is_refused() -> None:
    assert "the core is linearizable" in reason(CHAIN, "cas-register", (0, 1, 2))


def test_steps_need_an_object_first() -> None:
    certificate = claim(STALE, "register", (0, 1, 2, 3, 4))
    assert isinstance(certificate.evidence, CoreEvidence)
    for steps in ((), (until(3),), (Step(rule=Rule.KEY, operation=99),), (Step(rule=Rule.KEY),)):
        bare = sealed(replace(certificate, evidence=replace(certificate.evidence, steps=steps)))
        assert verify(STALE, bare, find_model("register")) is not None
    assert "not allowed at this position" in reason(STALE, "register", (0, 1, 2, 3, 4), KEY)


def test_a_core_that_is_too_big_to_try_is_undecided() -> None:
    flaw = verify(
        STALE,
        claim(STALE, "register", (0, 1, 2, 3, 4)),
        find_model("register"),
        configurations_max=2,
    )
    assert flaw is not None
    assert flaw.is_undecided
    assert "5 operations" in flaw.reason


@pytest.mark.parametrize(
    ("order", "why"),
    [
        ((0, 1, 2, 2), "twice"),
        ((0, 1), "completed but is missing from the order"),
        ((1, 2, 0), "started after it had completed"),
        ((0, 1, 2, 3), "failed, or does not exist"),
        ((0, 1, 2, 9), "failed, or does not exist"),
        ((1, 0, 2), "cannot return its recorded result"),
    ],
)
def test_an_order_is_replayed(order: tuple[int, ...], why: str) -> None:
    history = [
        operation(0, "write", 1, call=0, return_=3),
        operation(1, "write", 2, call=1, return_=2),
        operation(2, "read", None, 2, call=4, return_=5),
        operation(3, "write", 9, call=6, return_=7, outcome=Outcome.FAILED),
    ]
    certificate = certify(history, check(history, find_model("register")), model="register")
    assert verify(history, certificate, find_model("register")) is None
    wrong = sealed(replace(certificate, evidence=OrderEvidence(operations=order)))
    flaw = verify(history, wrong, find_model("register"))
    assert flaw is not None
    assert why in flaw.reason


def test_evidence_of_the_other_kind_is_refused() -> None:
    certificate = claim(STALE, "register", (0, 1, 2, 3, 4))
    wrong = sealed(replace(certificate, verdict=VerdictKind.LINEARIZABLE))
    flaw = verify(STALE, wrong, find_model("register"))
    assert flaw is not None
    assert "wrong kind of evidence" in flaw.reason


class Lamp(Model):
    """A user's own."""

    name = "register"  # a name of ours lends it no rule of ours
    initial = False

    def step(self, state: State, action: Action) -> State:
        return not state if action.f == "write" else state


def test_only_observer_deletions_are_accepted_for_a_custom_model() -> None:
    history = timeline(("write", 1, None, 0, 1), ("read", None, None, 2, 3))
    for step in (values(0), unobserved(0), after(0)):
        flaw = verify(history, claim(history, "register", (1,), step), Lamp())
        assert flaw is not None
        assert "not sound" in flaw.reason


def test_the_verifier_shares_nothing_with_what_it_verifies() -> None:
    allowed = {
        "gong.checker.verifier",
        "gong.checker.verifier.certificate",
        "gong.checker.verifier.conditions",
        "gong.checker.verifier.items",
        "gong.checker.verifier.brute_force",
        "gong.checker.verifier.transactions.verdicts",
        "gong.checker.verifier.versions",
        "gong.checker.support.shrink_steps",
        "gong.checker.model",
        "gong.checker.input.scope",
        "gong.checker.values",
        "gong.checker.budget",
        "gong.checker.limits",
        "gong.checker.errors",
        # The verifier trusts these for the rule PART alone, and tests their result against `step`.
        "gong.checker.models.source.projection",
        "gong.checker.models.source.tracing",
        # This is that test. It can only reject a proof, so nothing more is trusted.
        "gong.checker.models.source.agreement",
        # These refuse a class that cannot be a model.
        "gong.checker.input.class_mistakes",
        "gong.checker.input.outside",
        "gong.checker.input.trials",
        # These run a class for the rule ENTRIES, and repeat each watched call on the plain class.
        "gong.checker.models.classes.model",
        "gong.checker.models.watching.entries",
        "gong.checker.models.watching.watcher",
        # The verifier trusts this for the rules VALUES and AFTER with a class.
        "gong.checker.models.locality",
        "gong.checker.verdict",
        "gong.checker.verifier.known_models",
        "gong.checker.verifier.facts",
        "gong.checker.assumptions",
        "gong.checker.stamps",  # says which shards have batches
        "gong.history",
        "gong.history.ranks",
    }
    for module in (verify_module, conditions, additions, items, trying, facts, entries):
        assert module.__file__ is not None
        tree = ast.parse(Path(module.__file__).read_text())
        imported = {node.module for node in ast.walk(tree) if isinstance(node, ast.ImportFrom)}
        ours = {name for name in imported if name and name.startswith("gong.")}
        assert ours
        assert ours <= allowed


NOT_OF_A_SET = timeline(("write", 1, None, 0, 1), ("read", None, [], 2, 3))
NOT_OF_A_LIST = timeline(("append", 1, None, 0, 1), ("read", None, 1, 2, 3))


@pytest.mark.parametrize(
    ("history", "model", "why"),
    [
        (NOT_OF_A_SET, "set", "operation 0 is 'write', which is not an operation of the model set"),
        (
            NOT_OF_A_LIST,
            "append-list",
            "operation 1 is invalid for the model append-list: read must return a list",
        ),
    ],
)
def test_a_certificate_may_not_name_a_model_that_the_history_does_not_fit(
    history: list[Operation], model: str, why: str
) -> None:
    """A model says nothing of operations that it does not know: nothing follows from its answers."""
    guilty = claim(history, model, (0, 1))
    innocent = sealed(
        replace(guilty, verdict=VerdictKind.LINEARIZABLE, evidence=OrderEvidence(operations=(0, 1)))
    )
    for certificate in (guilty, innocent):
        flaw = verify(history, certificate, find_model(model))
        assert flaw is not None
        assert why in flaw.reason


def test_an_operation_that_failed_need_not_fit() -> None:
    failed = operation(0, "write", 1, call=0, return_=1, outcome=Outcome.FAILED)
    history = [failed, operation(1, "read", None, [1], call=2, return_=3)]
    guilty = claim(history, "set", (1,), Step(rule=Rule.UNTIL, operation=1))
    assert verify(history, guilty, find_model("set")) is None


def test_operations_on_another_object_need_not_fit() -> None:
    """Judging may end before it sees them, and they are no part of the evidence."""
    wrong = operation(1, "write", 1, call=2, return_=3, key="y")
    history = [operation(0, "read", None, [1], call=0, return_=1, key="x"), wrong]
    assert verify(history, claim(history, "set", (0,)), find_model("set")) is None
