"""Decide whether the violation of an inferred model may be a mistake of the inference.

Invariant: a violation that the test may never have promised to avoid is reported as undecided. A pass
needs no such care, because its verdict names the model and the guarantee.
"""

from typing import Final

from gong.checker.models.isolation import BaseLevel, Level
from gong.checker.transactions.results import Isolation
from gong.checker.verdict import Invalid, NotLinearizable
from gong.history.formats.jepsen_store import RecordedTest

_WEAKEST: Final = Level(BaseLevel.READ_UNCOMMITTED)


def doubt_about_level(verdict: NotLinearizable | Invalid, test: RecordedTest) -> str | None:
    """Return why transactions whose isolation level is unknown may be correct, or None."""
    if not isinstance(verdict, Invalid) or not isinstance(found := verdict.findings, Isolation):
        return None
    # Elle has added "-item" to the names of some cycles.
    forbidden = {name.replace("-item", "") for name in test.anomalies}
    if _WEAKEST in found.ruled_out or forbidden & {n.replace("-item", "") for n in found.counts}:
        return None
    return (
        f"the history is not {verdict.guarantee}, but it does not say which isolation level its "
        "system promises; pass that level with --consistency"
    )


def doubt_about_model(model: str, guarantee: str, test: RecordedTest) -> str | None:
    """Return why the test may have promised less than the model that fits, or None."""
    if not test.has_passed:
        return None
    return (
        f"the history is not {guarantee} under the model {model}, but the test's own checker "
        f"passed it (see results.edn), and may have required less; pass --model {model} if that "
        "is the promise"
    )
