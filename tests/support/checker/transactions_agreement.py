"""Compare the transaction checker with enumeration, and verify its certificates."""

import random
from collections.abc import Sequence
from typing import Any

from gong.checker import Findings, Invalid, Model, Undecided, Valid
from gong.checker.formal import check
from gong.checker.linearizability.columnar.operations import IS_NATIVE
from gong.checker.models.isolation import CYCLES, LEVEL_NAMES, CycleClass
from gong.checker.transactions.model import TransactionModel
from gong.checker.transactions.results import Isolation
from gong.checker.verifier.certificate import certify
from gong.checker.verifier.verify import verify
from gong.history import History, Operation
from tests.support.checker.brute_force_transactions import satisfied_levels
from tests.support.checker.transactions import LISTS, small_history


def certified(
    operations: Sequence[Operation], model: Model, level: str, engine: str = "auto"
) -> Valid | Invalid | Undecided:
    """Check a history, and require the verifier to accept the certificate of the verdict."""
    verdict = check(operations, model, consistency=level, engine=engine)
    assert isinstance(verdict, Valid | Invalid | Undecided)
    is_native = IS_NATIVE and "+" not in level and engine != "reference"
    assert list(verdict.statistics.engines) == ["native" if is_native else "reference"]
    if not isinstance(verdict, Undecided):
        assert verify(operations, certify(operations, verdict, model=model.name), model) is None
    return verdict


def compare(
    seed: int, model: Model, size_max: int = 5, rules: Sequence[str] = ()
) -> Isolation | None:
    """Require the right answer for all levels, of which the seed chooses the one to certify.

    Returns the findings, or None for a history in which nothing committed.
    """
    operations = small_history(seed, has_lists=model is LISTS, size_max=size_max)
    level = random.Random(f"level {seed}").choice(LEVEL_NAMES)
    if rules:  # the weakest level implies no rule, so requesting it too keeps them all in use
        level = "+".join((f"{level},read-uncommitted", *rules))
    found = certified(operations, model, level, "reference").findings
    if found is None:
        return None
    assert isinstance(found, Isolation)
    expected = satisfied_levels(operations, has_lists=model is LISTS, rules=rules)
    assert set(map(str, found.satisfied)) == expected, seed
    undecided = set(LEVEL_NAMES) - expected - set(map(str, found.ruled_out))
    assert expected.isdisjoint(map(str, found.ruled_out)), seed
    # Read uncommitted allows reads that contradict each other, and they leave it undecided.
    assert not undecided or "incompatible-order" in found.counts, seed
    assert all(name.endswith("read-uncommitted") for name in undecided), seed
    if not rules:
        assert facts(certified(operations, model, level).findings) == facts(found), seed
        assert isinstance(model, TransactionModel)
        history = History(operations=operations)
        native, reference = (
            {one.name: one.total for one in model.analyse(history, engine).anomalies(CycleClass.G2)}
            for engine in ("auto", "reference")
        )
        assert native == reference, seed
    return found


def facts(found: Findings | None) -> dict[str, Any]:
    """Return what both engines must find. They may choose different examples.

    Their searches may also refute a level with different cycles, so those names are left out.
    """
    assert isinstance(found, Isolation)
    counts = {name: n for name, n in found.counts.items() if name not in CYCLES or n > 1}
    return found.as_json() | {"anomalies": None, "anomaly_counts": counts}
