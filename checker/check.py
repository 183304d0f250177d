"""The public function `check`: the formal verdict, the doubts about it, and the known failures."""

from collections.abc import Iterable, Sequence
lazy from concurrent.futures import Executor

from gong.checker.formal import INITIAL, case_of, verdict_on
lazy from gong.bugs import noting_bugs
lazy from gong.checker.budget import Budget
lazy from gong.checker.input.given import HasOperations
lazy from gong.checker.known.conclusion import Declared
lazy from gong.checker.model import Model
lazy from gong.checker.values import Value
lazy from gong.checker.verdict import Verdict
lazy from gong.history import Operation


def check(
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
    """Check whether a history is linearizable with respect to `model`, or has the model's guarantee.

    A history that has the guarantee is still undecided if there is a doubt about what that proves, for
    example because every read has failed. The verdict then has the `doubts` and the `formal` verdict.

    Args:
        history: the operations, or an object that has them, such as the result of `gong.load`. If no
            operation completed, the verdict is undecided. Where ranks are equal, calls come before
            returns.
        model: a sequential specification, or a `GuaranteeModel`, whose verdicts are `Valid` and
            `Invalid` instead of `Linearizable` and `NotLinearizable`. A string names a model, like
            `--model`.
        initial: a JSON value that replaces the model's initial state, like `--initial`.
        engine: "auto" uses the fastest engines of this build. "native" and "reference" use only the
            general search, in C++ and in Python respectively.
        budget: limits on time and memory. By default, only the memory is limited.
        consistency: "linearizable" (the default), "sequential" or "mdl" (multi-dispatch
            linearizable). For a `GuaranteeModel` it is one of its `guarantees`, by default the first.
        shrink: whether to shrink a violation to a core of a few operations. `gong.checker.cut_down` can
            do that later. A core that is cheap to find is returned in either case.
        partitioned: False checks all keys as one object, which gives the same verdict more slowly. It has
            no effect on a model that defines `partition`.
        executor: checks keys in parallel. With a process pool, the model must be importable. The
            executor is not shut down.
        proposed: an order of the operations or of their indices, to try first. It is replayed like any
            other order, and ignored if it is invalid.
        trust_stamps: declares that the `stamp` of a response gives its place in the order of its shard.
        effect_within_s: declares that an operation with an unknown outcome takes effect within this time
            of its call, or never. By default, both facts are as the history's header declares them.
            False and `math.inf` withdraw such a declaration.
        known_failure: the names of the doubts and anomalies to accept, like `--known-failure`. If they
            cover all findings, the verdict is true, and its `outcome` is "passed".

    Raises:
        OperationError: an item is not an operation, does not fit the model, or is ambiguous.
        ModelError: the model broke its contract.
        UnsupportedError: this build does not have the engine, or the model cannot check the
            consistency, or cannot use a declared fact, or a known failure is misspelt.
    """
    case = case_of(
        history, model, initial=initial, engine=engine, budget=budget, consistency=consistency,
        shrink=shrink, partitioned=partitioned, executor=executor, proposed=proposed,
        trust_stamps=trust_stamps, effect_within_s=effect_within_s,
    )  # fmt: skip
    declared = Declared.read(known_failure, case.model)
    with noting_bugs():
        return declared.concluded(case, verdict_on(case))
