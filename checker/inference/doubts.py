"""Decide whether the verdict of an inferred model may be a mistake of the inference.

Invariant: a violation that the test may never have promised to avoid is reported as undecided, and so
is a pass of a run that another checker has failed.
"""

from collections.abc import Hashable
from typing import Final

from gong.checker.models.isolation import BaseLevel, Level
lazy from gong.checker.inference.preloaded import is_preloaded
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import traits_of
lazy from gong.checker.models.similar import Preloaded
lazy from gong.checker.transactions.results import Isolation
lazy from gong.checker.values import token
lazy from gong.checker.verdict import Invalid, NotLinearizable
lazy from gong.history import History, Outcome
lazy from gong.history.formats.jepsen_store import RecordedTest
lazy from gong.history.operation import READS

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
    if not test.is_valid:
        return None
    return (
        f"the history is not {guarantee} under the model {model}, but the test's own checker "
        f"passed it (see results.edn), and may have required less; pass --model {model} if that "
        "is the promise"
    )


def doubt_about_pass(model: str, guarantee: str, test: RecordedTest) -> str | None:
    """Return why the test may have promised more than the model that fits, or None."""
    if test.is_valid is not False or "linearizable" in test.checkers:
        return None
    return (
        f"the history is {guarantee} under the model {model}, but the test's own checker failed it "
        f"(see results.edn), and may have required more; pass --model {model} if that is the "
        "promise"
    )


def doubt_about_workload(history: History, model: Model, test: RecordedTest) -> str | None:
    """Return why the operations suggest another kind of test than the model describes, or None."""
    if test.checkers or test.anomalies:  # the test's own checker shows what it expected
        return None
    names = {operation.f for operation in history.operations}
    if is_preloaded(history, model):
        reason = "its keys may have begun with values of their own, which it does not record"
        if traits_of(model).is_register:
            reason += f"; pass --model {Preloaded.__module__}:{Preloaded.__name__} to allow that"
    elif model.name == "register" and names <= READS:
        reason = "it has only reads, so it may not record the updates"
    elif model.name == "set" and names <= {"add", "remove", *READS}:
        reason = "a set may promise only that its replicas converge"
    elif model.name == "mutex" and _is_reentered(history):
        reason = "a process acquired the lock that it held, so the lock may be reentrant"
    else:
        return None
    return (
        f"the history violates the model {model.name}, but {reason}; pass --model {model.name} if "
        "that is not so"
    )


def _is_reentered(history: History) -> bool:
    """Return whether a process acquired a lock twice, although nobody tried to release it."""
    holders: dict[Hashable, object] = {}
    for operation in history.operations:
        key = token(operation.key)
        if operation.f != "acquire":
            holders.pop(key, None)
        elif operation.outcome is Outcome.OK and operation.output is not False:
            if key in holders and holders[key] == operation.process:
                return True
            holders[key] = operation.process
    return False
