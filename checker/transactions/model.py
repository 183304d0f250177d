"""What the two models of transactions have in common, which is everything except their writes."""

from collections.abc import Sequence
from functools import partial

from gong.checker.guarantee import GuaranteeModel
from gong.checker.models.isolation import (
    DEFAULT_LEVEL,
    LEVEL_NAMES,
    IsolationClaim,
    KeyRule,
    Ordering,
    claim_named,
)
from gong.checker.support.garbage import without_gc
lazy from gong.checker.errors import OperationError, UnsupportedError
lazy from gong.checker.explain.optional import optional
lazy from gong.checker.input.scope import why_untested
lazy from gong.checker.transactions.earliest import prefer_early_example
lazy from gong.checker.transactions.found import Analysis
lazy from gong.checker.transactions.initial import starting_empty
lazy from gong.checker.transactions.native import native_analysis
lazy from gong.checker.transactions.parsing import LIST_APPEND
lazy from gong.checker.transactions.reference import ReferenceAnalysis
lazy from gong.checker.transactions.results import isolation_of
lazy from gong.checker.transactions.survey import Survey
lazy from gong.checker.values import Value, value_of
lazy from gong.checker.verdict import Counterexample, Invalid, Statistics, Undecided, Valid
lazy from gong.findings import Kind
lazy from gong.history import History


class TransactionModel(GuaranteeModel):
    """Transactions over keys that start empty, or at `initial`. The guarantees are the isolation levels."""

    guarantees = LEVEL_NAMES
    has_certificates = True

    def guarantee(self, name: str | None) -> str:
        """Return the usual name of one or more isolation levels, with any assumptions."""
        claim = claim_named(DEFAULT_LEVEL if name is None else name)
        if claim.rules and self.name == LIST_APPEND:
            raise UnsupportedError(
                f"the assumption {claim.rules[0]} applies only to registers, because the reads of "
                "a list show the order of its appends"
            )
        return str(claim)

    def analyse(self, history: History, engine: str, rules: Sequence[KeyRule] = ()) -> Analysis:
        """Return the fastest analysis that handles the history and the assumptions."""
        is_native = engine != "reference" and not rules
        native = native_analysis(history, self.name) if is_native else None
        return native or ReferenceAnalysis(history.operations, self.name, rules)

    def _analyse_from(
        self, initial: Value, history: History, engine: str, rules: Sequence[KeyRule]
    ) -> Analysis:
        if initial is None:
            return self.analyse(history, engine, rules)
        translated = starting_empty(history, initial)
        try:
            return self.analyse(translated, engine, rules)
        except OperationError:
            self.analyse(history, engine, rules)  # this error quotes the results as recorded
            raise

    @without_gc()  # the reference keeps most objects that it creates, and each pass would scan them
    def decide(self, history: History, guarantee: str, engine: str) -> Valid | Invalid | Undecided:
        """Check the history at the levels in `guarantee`. A violation names the first that fails."""
        claim = claim_named(guarantee)
        if not history.has_invocations:
            _reject_real_time(claim)
        initial = value_of(self.initial)
        analysis = self._analyse_from(initial, history, engine, claim.needed_rules)
        ok, _, keys = analysis.counts
        statistics = Statistics(
            partitions=keys,
            engines={"reference" if isinstance(analysis, ReferenceAnalysis) else "native": keys},
        )
        if not ok:
            reason = why_untested("transaction")
            return Undecided(reason, statistics, lacks_operations=True, doubt=Kind.NO_RESULT)
        survey = Survey(analysis, claim.levels, has_real_time=history.has_invocations)
        if self.name == LIST_APPEND:
            analyse = partial(self.analyse, engine=engine)
            with optional("explain the verdict"):
                prefer_early_example(survey, history, claim, analyse)
        findings = isolation_of(survey, claim, self.name, initial)
        if findings.anomalies:
            worst = findings.anomalies[0]
            members = [member.operation for member in worst.transactions]
            indices = (operation.index for operation in members)
            counterexample = Counterexample.of(members[-1], indices, worst.explanation)
            violated = next(level for level in claim.levels if level in findings.ruled_out)
            return Invalid(
                str(IsolationClaim((violated,), claim.rules)), counterexample, findings, statistics
            )
        if all(map(survey.holds, claim.levels)):
            return Valid(guarantee, findings, statistics)
        if not findings.is_unproved:
            reason = f"{survey.limit} before the search for anomalies ended"
        else:
            unknown = next(survey.unknown[one] for one in claim.levels if not survey.holds(one))
            reason = f"no anomaly found; {unknown}" + (f" ({survey.limit})" if survey.limit else "")
        return Undecided(reason, statistics, findings, doubt=Kind.NOT_CHECKED)


def _reject_real_time(claim: IsolationClaim) -> None:
    problem = "the history has completions but no invocations, so it has no real time, which"
    for level in claim.levels:
        if level.ordering is Ordering.REALTIME:
            weaker = level._replace(ordering=Ordering.PROCESS)
            raise UnsupportedError(f"{problem} {level} needs; check {weaker} instead")
    if KeyRule.LINEARIZABLE in claim.rules:
        raise UnsupportedError(
            f"{problem} {KeyRule.LINEARIZABLE} needs; assume {KeyRule.SEQUENTIAL} instead"
        )
