"""`assert_linearizable`: check a history in a test, and fail with an explanation."""

from collections.abc import Iterable, Iterator, Sequence
lazy from concurrent.futures import Executor

from gong.checker.formal import INITIAL, as_model
lazy from gong.checker.budget import Budget
lazy from gong.checker.check import check
lazy from gong.checker.input.given import HasOperations
lazy from gong.checker.input.keys import with_keys_for
lazy from gong.checker.model import Model
lazy from gong.checker.values import Value
lazy from gong.checker.verdict import (
    Invalid,
    Linearizable,
    NotLinearizable,
    Undecided,
    Valid,
    Verdict,
)
lazy from gong.history import History, Operation, Recording


class ConsistencyError(AssertionError):
    """An asserted history has a violation, or its verdict is undecided.

    The exception carries the history, the model and the verdict. gong's pytest plugin saves them
    and writes a report.
    """

    def __init__(
        self,
        said: str,
        *,
        history: Iterable[Operation] | HasOperations,
        model: Model,
        verdict: NotLinearizable | Invalid | Undecided,
        consistency: str,
    ) -> None:
        super().__init__(said)
        self.history = history
        self.model = model
        self.verdict = verdict
        self.consistency = consistency

    def __reduce__(self) -> tuple[type[AssertionError], tuple[object, ...]]:
        """Pickle only the message: the history may be large, and the model may not be importable."""
        return AssertionError, self.args


def assert_linearizable(
    history: Iterable[Operation] | HasOperations,
    model: Model | str,
    *,
    initial: Value | INITIAL = INITIAL,
    engine: str = "auto",
    budget: Budget | None = None,
    consistency: str | None = None,
    shrink: bool = True,
    partitioned: bool = True,
    executor: Executor | None = None,
    proposed: Sequence[Operation | int] | None = None,
    trust_stamps: bool | None = None,
    effect_within_s: float | None = None,
    known_failure: str | Sequence[str] | None = None,
) -> Verdict:
    """Call `check` with the same arguments, and return the verdict if the history passes.

    Raises:
        ConsistencyError: the history has a violation, or the verdict is undecided. This is an
            `AssertionError` whose message has the explanation or the reason. Under pytest, the
            failure also names the report.
        CheckerError: see `check`.
    """
    __tracebackhide__ = True  # pytest then shows the line of the test
    if isinstance(history, Recording):
        history = history.history  # a snapshot, because a thread may still be recording
    elif isinstance(history, Iterator):
        history = list(history)  # it is iterated twice
    model = as_model(model)
    verdict = check(
        history,
        model,
        initial=initial,
        engine=engine,
        budget=budget,
        consistency=consistency,
        shrink=shrink,
        partitioned=partitioned,
        executor=executor,
        proposed=proposed,
        trust_stamps=trust_stamps,
        effect_within_s=effect_within_s,
        known_failure=known_failure,
    )
    if isinstance(verdict, Linearizable | Valid) or verdict.outcome == "passed":
        return verdict
    consistency = model.guarantee(consistency)
    raise ConsistencyError(
        failure_text(verdict, consistency),
        history=_as_checked(history, model),
        model=model,
        verdict=verdict,
        consistency=consistency,
    )


assert_consistent = assert_linearizable
"""The same function, under a name that suits other guarantees than linearizability."""


def _as_checked(
    given: Iterable[Operation] | HasOperations, model: Model
) -> Iterable[Operation] | HasOperations:
    """Return what the caller has passed, with its keys as the model has read them."""
    if isinstance(given, Sequence):
        return with_keys_for(History(operations=given), model).operations
    return with_keys_for(given, model) if isinstance(given, History) else given


def failure_text(verdict: NotLinearizable | Invalid | Undecided, consistency: str) -> str:
    """Return the message of a test that fails with this verdict."""
    if isinstance(verdict, Undecided) and verdict.doubts:
        return f"undecided: {verdict.explanation}"
    if isinstance(verdict, Undecided):
        return f"undecided whether {consistency}: {verdict.explanation}"
    notes: Iterable[str | None] = (
        verdict.findings.summary
        if isinstance(verdict, Invalid)
        else (verdict.caveat, verdict.confirmation)
    )
    said = f"not {consistency}: {verdict.counterexample.explanation}"
    return "\n".join(filter(None, (said, *notes)))
