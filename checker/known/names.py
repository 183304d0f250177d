"""The names by which `--known-failure` can refer to the findings of a check, and their validation."""

import re
from collections.abc import Collection, Sequence
from difflib import get_close_matches
from typing import Final

from gong.checker.causal import explain as causal
from gong.checker.explain.explanation import Anomaly
from gong.checker.guarantees import bank, counter_bounds, echo, eventual_counter, unique_ids
from gong.checker.guarantees.kafka import contents, delivery, order
from gong.checker.models import isolation
from gong.checker.mvcc import findings as mvcc
from gong.findings import Column, Kind
lazy from gong.checker.errors import UnsupportedError
lazy from gong.checker.guarantee import GuaranteeModel
lazy from gong.checker.model import Model
lazy from gong.checker.models.built_in import is_built_in
lazy from gong.conclusion import Declaration

NAMES: Final = (
    *(kind for kind in Kind if Column.CHECK in kind.columns),
    *Anomaly,
    *isolation.ANOMALIES,
    *causal.ANOMALIES,
    bank.NEGATIVE_BALANCE,
    bank.NULL_BALANCE,
    bank.UNEXPECTED_ACCOUNT,
    counter_bounds.OUT_OF_BOUNDS,
    echo.WRONG_ECHO,
    eventual_counter.WRONG_TOTAL,
    unique_ids.DUPLICATE_ID,
    contents.ABORTED_READ,
    contents.INCONSISTENT_OFFSET,
    contents.PRECOMMITTED_READ,
    delivery.TORN_TRANSACTION,
    order.NONMONOTONIC_POLL,
    order.NONMONOTONIC_SEND,
    order.SKIPPED_MESSAGE,
    order.UNCOMMITTED_OFFSET,
    mvcc.DUPLICATE_EVENT,
    mvcc.DUPLICATE_REVISION,
    mvcc.INCONSISTENT_SNAPSHOT,
    mvcc.MALFORMED_RANGE,
    mvcc.MISSED_EVENT,
    mvcc.REORDERED_EVENTS,
    mvcc.SKIPPED_REVISION,
    mvcc.UNREQUESTED_EVENT,
    mvcc.WRONG_COMPARISON,
    mvcc.WRONG_PREVIOUS,
    mvcc.WRONG_PROGRESS,
)
"""A name that is missing here cannot be declared, so a test compares these with the sources of the models."""
_SIMILARITY_MIN: Final = 0.8
"""Two swapped letters leave this much of a name with five."""


def closest_name(name: str, names: Collection[str]) -> str | None:
    """Return the name of which this one seems to be a misspelling."""
    plain = {each.casefold(): each for each in names}
    close = get_close_matches(name.casefold(), plain, n=1, cutoff=_SIMILARITY_MIN)
    return plain[close[0]] if close else None


def declaration_for_check(value: object, model: Model | None, option: str) -> Declaration:
    """Parse a value of the `option`. If the model is None, it is one that has no anomalies of its own.

    Raises:
        UnsupportedError: the value could never accept what it seems to.
    """
    found = Declaration.parse(value) if isinstance(value, str) else None
    if found is None:
        problem: str | None = "expected NAME[,NAME][: REGEX]"
    elif found.faults:
        problem = "only a run compares a failure with its faults; use gong judge, or omit `after`"
    else:
        problem = _bad_pattern(found.pattern) or _unknown_name(found.anomalies, model)
    if found is None or problem:
        raise UnsupportedError(f"{option}{value!r}: {problem}")
    return found


def _bad_pattern(pattern: str) -> str | None:
    try:
        re.compile(pattern)
    except re.error as why:
        return f"invalid regular expression: {why}"
    return None


def _unknown_name(given: Sequence[str], model: Model | None) -> str | None:
    names = [*map(str, NAMES)]
    has_own_anomalies = isinstance(model, GuaranteeModel) and not is_built_in(model)
    for name in (each for each in given if each not in names and not has_own_anomalies):
        said = f"a check has no finding {name!r}"
        if closest := closest_name(name, names):
            return f"{said}; the closest is {closest!r}"
        examples = f"'{Anomaly.STALE_READ}' or '{Kind.NO_RESULT}'"
        return f"{said}; expected the name of an anomaly or a doubt, such as {examples}"
    return None
