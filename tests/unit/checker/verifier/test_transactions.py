"""The verifier rejects forged certificates for transactions, even if their checksum is right."""

import random

import pytest
from msgspec.structs import replace

from gong.checker import VerdictKind
from gong.checker.formal import check
from gong.checker.models.isolation import (
    ANOMALIES,
    CYCLES,
    LEVEL_NAMES,
    MISSED_WRITES,
    PHANTOMS,
    KeyRule,
    level_named,
)
from gong.checker.verifier.certificate import (
    Certificate,
    CertificateError,
    certify,
    digest_of,
    sealed,
)
from gong.checker.verifier.transactions.evidence import (
    BadReads,
    Cycles,
    Dependency,
    Precedes,
    Schedule,
)
from gong.checker.verifier.verify import verify
from gong.history import Outcome
from tests.support.checker.brute_force_transactions import satisfied_levels
from tests.support.checker.transactions import (
    LISTS,
    REGISTERS,
    operations_of,
    small_history,
    written,
)

WRITE_SKEW = written("r x [], a y 1", "r y [], a x 1")
STALE = written("a x 1", "r x []", concurrent=False)
FRACTURED = written("w x 1, w y 1", "w x 2, w y 2", "r x 1, r y 2")
OF_ROWS = {*PHANTOMS, "predicate-mismatch", "duplicate-rows", "predicate-read-miss", "PMP"}
OF_ITEMS = [name for name in ANOMALIES if name not in OF_ROWS]


def flaw(operations, level, evidence, model=LISTS):
    """Return the verifier's complaint about a well-formed certificate with this evidence."""
    certificate = Certificate(
        verdict=VerdictKind.VALID if isinstance(evidence, Schedule) else VerdictKind.INVALID,
        model=model.name, consistency=level, operations=len(operations),
        digest=digest_of(operations), evidence=evidence,
    )  # fmt: skip
    found = verify(operations, sealed(certificate), model)
    return None if found is None else found.reason


def edge(source, kind, target, key=None, **fields):
    return Dependency(source=source, target=target, kind=kind, key=key, **fields)


@pytest.mark.parametrize(
    ("operations", "level", "order", "complaint"),
    [
        (WRITE_SKEW, "serializable", (0, 1), "cannot return its recorded result"),
        (WRITE_SKEW, "serializable", (0,), "missing from the schedule"),
        (WRITE_SKEW, "read-committed", (0, 1, 1), "must appear once"),
        (WRITE_SKEW, "read-committed", (0, 1, 7), "no transaction 7"),
        (STALE, "strict-serializable", (1, 0), "follows one that started after it completed"),
        (written("a x 1", "a x 2"), "snapshot-isolation", (0, 1, 0, 1), "overlaps another"),
        (written("fail 0: a x 1", "r x [1]"), "serializable", (0, 1), "failed"),
        (written("a x 1", "a x 1", "r x [1]"), "read-committed", (0, 2, 1), "written twice"),
        (written("r x [], a x 1", "r x [], a x 2"), "cursor-stability", (0, 1), "lost update"),
        (written("a x 1, a y 1", "r x [1], r y []"), "consistent-view", (0, 1), "misses a write"),
    ],
)
def test_a_wrong_schedule_is_rejected(operations, level, order, complaint):
    assert complaint in flaw(operations, level, Schedule(level=level, order=order))


def test_a_schedule_proves_only_its_level():
    schedule = Schedule(level="snapshot-isolation", order=(0, 1, 0, 1))
    assert flaw(WRITE_SKEW, "read-committed", schedule) is None
    assert "does not prove serializable" in flaw(WRITE_SKEW, "serializable", schedule)


def test_the_verifier_classifies_a_cycle_itself():
    skew = Cycles(anomaly="G2-item", cycles=((edge(0, "rw", 1, "x"), edge(1, "rw", 0, "y")),))
    assert flaw(WRITE_SKEW, "serializable", skew) is None
    assert "does not forbid G2-item" in flaw(WRITE_SKEW, "snapshot-isolation", skew)
    renamed = replace(skew, anomaly="G-single-item")
    assert "is G2-item, not G-single-item" in flaw(WRITE_SKEW, "snapshot-isolation", renamed)


def test_a_transaction_with_unknown_outcome_needs_a_read_that_shows_its_commit():
    operations = written("r x [], a y 1", "info 0: r y [], a x 1")
    cycle = (edge(0, "rw", 1, "x"), edge(1, "rw", 0, "y"))
    forged = Cycles(anomaly="G2-item", cycles=(cycle,))
    assert "not known to have committed" in flaw(operations, "serializable", forged)


def test_a_proof_by_cases_needs_every_case():
    proof = check(FRACTURED, REGISTERS, consistency="serializable").findings.evidence()
    assert flaw(FRACTURED, "serializable", proof, REGISTERS) is None
    for at in range(len(proof.cycles)):
        partial = replace(proof, cycles=proof.cycles[:at] + proof.cycles[at + 1 :], lemmas=())
        assert "do not cover every order" in flaw(FRACTURED, "serializable", partial, REGISTERS)
    invented = replace(proof, cycles=(), lemmas=((Precedes("x", 0, 1),), (Precedes("x", 1, 0),)))
    assert "lemma 1 does not follow" in flaw(FRACTURED, "serializable", invented, REGISTERS)


def test_a_certificate_fits_one_history_and_one_verdict():
    verdict = check(WRITE_SKEW, LISTS)
    certificate = certify(WRITE_SKEW, verdict, model=LISTS.name)
    assert "another history" in verify(STALE, certificate, LISTS).reason
    flipped = sealed(replace(certificate, verdict=VerdictKind.VALID))
    assert "wrong kind of evidence" in verify(WRITE_SKEW, flipped, LISTS).reason


def test_a_key_that_json_cannot_hold_gets_no_certificate():
    steps = [("invoke", 0, [["w", b"k", 1]]), ("ok", 0, [["w", b"k", 1]])]
    steps += [("invoke", 0, [["r", b"k", None]]), ("ok", 0, [["r", b"k", None]])]
    operations = operations_of(steps)
    with pytest.raises(CertificateError, match="a certificate is JSON"):
        certify(operations, check(operations, REGISTERS), model=REGISTERS.name)


def random_evidence(operations, level, is_valid, rng):
    """Return evidence for the verdict that is well-formed, and otherwise arbitrary."""
    numbers = range(len(operations))
    if is_valid:
        chosen = [o.index for o in operations if o.outcome is Outcome.OK or rng.random() < 0.5]
        chosen *= 2 if level.endswith("snapshot-isolation") else 1
        return Schedule(level=level, order=tuple(rng.sample(chosen, len(chosen))))
    if rng.random() < 0.3:
        reads = tuple((rng.choice(numbers), rng.randrange(3)) for _ in range(rng.randint(1, 2)))
        return BadReads(anomaly=rng.choice(OF_ITEMS[:14]), reads=reads)
    cycles = []
    for _ in range(rng.choice((1, 1, 2))):
        members = rng.sample(numbers, 2)
        cycles.append(
            tuple(
                edge(
                    source, rng.choice(("ww", "wr", "rw", "rw", "process", "realtime")), target,
                    rng.choice(operations[source].value)[1], reader=rng.choice(numbers),
                    assumes=rng.choice((None, None, source, rng.choice(numbers))),
                )
                for source, target in (members, members[::-1])
            )
        )  # fmt: skip
    anomaly = rng.choice(
        [
            name
            for name in (*CYCLES, *MISSED_WRITES)
            if name in OF_ITEMS and level_named(level).forbids(name)
        ]
    )
    return Cycles(anomaly=anomaly, cycles=tuple(cycles))


@pytest.mark.slow
@pytest.mark.parametrize("model", [LISTS, REGISTERS], ids=["lists", "registers"])
def test_no_random_evidence_proves_a_wrong_verdict(model):
    rng, accepted = random.Random(0), {True: 0, False: 0}
    for seed in range(150):
        operations = small_history(seed, has_lists=model is LISTS, size_max=4)
        satisfied = satisfied_levels(operations, has_lists=model is LISTS)
        for level in rng.choices((*LEVEL_NAMES, *LEVEL_NAMES[:1] * 10), k=100):
            is_valid = rng.random() < 0.3
            if (
                flaw(operations, level, random_evidence(operations, level, is_valid, rng), model)
                is None
            ):
                assert is_valid == (level in satisfied), (seed, level)
                accepted[is_valid] += 1
    assert all(accepted.values())


@pytest.mark.slow
@pytest.mark.parametrize("model", [LISTS, REGISTERS], ids=["lists", "registers"])
def test_a_refutation_cannot_be_renamed_to_refute_a_visibility_level_that_holds(model):
    forged = 0
    for seed in range(200):
        operations = small_history(seed, has_lists=model is LISTS)
        found = check(operations, model, consistency="causal,serializable").findings
        for name, level in MISSED_WRITES.items() if found and found.anomalies else ():
            if level in found.satisfied:
                assert flaw(operations, str(level), replace(found.evidence(), anomaly=name), model)
                forged += 1
    assert forged > 50


@pytest.mark.parametrize(
    ("rule", "anomaly", "transactions"),
    [
        ("wfr-keys", "G0", ["w x 1, r y 1, w y 2", "w y 1, r x 1, w x 2"]),
        ("sequential-keys", "G0", ["ok 0: w x 1", "ok 0: w x 2", "ok 0: r x 1"]),
        ("sequential-keys", "cyclic-versions", ["w x 1", "ok 0: r x 1", "ok 0: r x nil"]),
        ("linearizable-keys", "G0", ["w x 1", "w x 2", "r x 1"]),
        ("linearizable-keys", "cyclic-versions", ["w x 1", "r x nil"]),
    ],
)
def test_evidence_holds_only_with_the_assumption_that_the_verdict_names(
    rule, anomaly, transactions
):
    operations = written(*transactions, concurrent=rule == KeyRule.WFR)
    level = "read-uncommitted"
    verdict = check(operations, REGISTERS, consistency=f"{level}+{rule}")
    assert (verdict.guarantee, verdict.counterexample.anomaly) == (f"{level}+{rule}", anomaly)
    assert rule in verdict.findings.summary[0]
    refutation = verdict.findings.evidence()
    schedule = check(operations, REGISTERS, consistency=level).findings.evidence()
    assert flaw(operations, verdict.guarantee, refutation, REGISTERS) is None
    assert flaw(operations, level, refutation, REGISTERS)
    assert f"contradicts {rule}" in flaw(operations, verdict.guarantee, schedule, REGISTERS)


def test_a_premise_must_follow_from_its_rule():
    transactions, level = ("w x 1", "w x 2", "r x 1"), "read-committed+linearizable-keys"
    verdict = check(written(*transactions, concurrent=False), REGISTERS, consistency=level)
    evidence = verdict.findings.evidence()
    assert "does not put" in flaw(written(*transactions), level, evidence, REGISTERS)


def test_each_of_several_levels_needs_a_schedule():
    levels = "serializable,strong-read-committed"
    evidence = check(STALE, LISTS, consistency=levels).findings.evidence()
    assert flaw(STALE, levels, evidence) is None
    assert "does not prove strong-read" in flaw(STALE, levels, replace(evidence, others=()))
