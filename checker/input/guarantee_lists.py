"""Split a list of guarantees, as in `--consistency A,B`, and combine their verdicts."""

from collections.abc import Callable, Mapping
from typing import Final

lazy from gong.checker.errors import UnsupportedError
lazy from gong.checker.explain.optional import optional
lazy from gong.checker.model import Model
lazy from gong.checker.verdict import Undecided, Verdict
lazy from gong.findings import Kind

OUTCOMES: Final = {False: "is violated", None: "is undecided", True: "holds"}
"""The words for each value of `holds`, from the worst to the best."""


def guarantees(model: Model, names: str | None) -> list[str]:
    """Split a list of guarantees, unless the model checks them together, as with isolation levels."""
    try:
        return [model.guarantee(names)]
    except UnsupportedError:
        if names is None or "," not in names:
            raise
    return [*dict.fromkeys(model.guarantee(name.strip()) for name in names.split(","))]


def next_verdict(earlier: Mapping[str, Verdict], check: Callable[[], Verdict]) -> Verdict:
    """Check a further guarantee. If an earlier one is violated, a bug in this check cannot lose that."""
    if False not in map(holds, earlier.values()):
        return check()
    verdict: Verdict = Undecided("gong has a bug", doubt=Kind.INTERNAL_ERROR)
    with optional("check a further guarantee"):
        verdict = check()
    return verdict  # noqa: RET504 - the block may end early


def holds(verdict: Verdict) -> bool | None:
    """Return whether the guarantee holds, or None if that is undecided."""
    return None if isinstance(verdict, Undecided) else bool(verdict)


def worst(verdicts: Mapping[str, Verdict]) -> str:
    """Return the first of the guarantees that have the worst verdict."""
    return min(verdicts, key=lambda name: rank(verdicts[name]))


def rank(verdict: Verdict) -> tuple[int, bool]:
    """Sort the worst verdict first. A check that may have missed a violation is worse than an empty one."""
    lacks_operations = isinstance(verdict, Undecided) and verdict.lacks_operations
    return [*OUTCOMES].index(holds(verdict)), lacks_operations
