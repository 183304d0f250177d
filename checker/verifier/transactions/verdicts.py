"""Verify that a certificate's evidence proves its verdict on a history of transactions."""

from collections.abc import Hashable, Iterable, Sequence
from typing import Final

from msgspec import UNSET

lazy from gong.checker.errors import UnsupportedError
lazy from gong.checker.models.isolation import (
    ANOMALIES,
    IsolationClaim,
    KeyRule,
    Level,
    claim_named,
    level_named,
)
lazy from gong.checker.verifier.transactions.absences import verify_bad_row
lazy from gong.checker.verifier.transactions.cycles import verify_cycles
lazy from gong.checker.verifier.transactions.evidence import BadReads, Cycles, Evidence, Schedule
lazy from gong.checker.verifier.transactions.key_rules import verify_reverted, verify_rules
lazy from gong.checker.verifier.transactions.reads import verify_reads
lazy from gong.checker.verifier.transactions.recorded import RecordedTransactions, Unsound, require
lazy from gong.checker.verifier.transactions.schedules import verify_schedule
lazy from gong.history import Operation

_HAS_LISTS: Final = {"txn-list-append": True, "txn-rw-register": False}


def flaw_of(
    operations: Iterable[Operation],
    evidence: Evidence,
    *,
    model: str,
    level_name: str,
    is_valid: bool | None,
    initial: Hashable = None,
) -> str | None:
    """Return why the evidence does not prove the verdict, or None if it does.

    `is_valid` is None for a verdict that is not about an isolation level.
    """
    try:
        require(model in _HAS_LISTS, f"the model {model} has no transactions")
        require(
            is_valid is isinstance(evidence, Schedule),
            "the certificate has the wrong kind of evidence for its verdict",
        )
        claim = claim_named(level_name)
        history = RecordedTransactions(operations, has_lists=_HAS_LISTS[model], initial=initial)
        require(not (claim.rules and history.has_lists), "assumptions apply only to registers")
        if history.has_absences:
            require(not claim.needed_rules, "assumptions do not apply to deletes and predicates")
            claim = IsolationClaim(claim.levels)
        if isinstance(evidence, Schedule):
            _verify_schedules(history, (evidence, *(evidence.others or ())), claim)
        else:
            for level in claim.levels:
                _verify_anomaly(history, evidence, level, claim.rules)
    except (Unsound, UnsupportedError) as why:
        return str(why)
    return None


def _verify_schedules(
    history: RecordedTransactions, schedules: Sequence[Schedule], claim: IsolationClaim
) -> None:
    proved = [level_named(schedule.level) for schedule in schedules]
    for level in claim.levels:
        require(
            any(one.implies(level) for one in proved),
            f"a schedule for {' or '.join(map(str, proved))} does not prove {level}",
        )
    for level, schedule in zip(proved, schedules, strict=True):
        verify_schedule(history, level, schedule.order)
        verify_rules(history, claim.rules, schedule.order)


def _verify_anomaly(
    history: RecordedTransactions,
    evidence: BadReads | Cycles,
    level: Level,
    rules: Sequence[KeyRule],
) -> None:
    is_forbidden = evidence.anomaly in ANOMALIES and level.forbids(evidence.anomaly)
    require(is_forbidden, f"{level} does not forbid {evidence.anomaly}")
    if isinstance(evidence, Cycles):
        verify_cycles(history, evidence, level, rules)
    elif evidence.key is not UNSET:
        verify_bad_row(history, evidence)
    elif evidence.anomaly == "cyclic-versions":
        verify_reverted(history, evidence, level, rules)
    else:
        verify_reads(history, evidence)
