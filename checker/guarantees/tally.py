"""Collect the anomalies and the figures of a check, and turn them into a verdict."""

from collections.abc import Hashable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any, Final

from gong.findings import Kind
lazy from gong.checker.counterexamples import counterexample_of, without_words
lazy from gong.checker.errors import CheckerError, OperationError
lazy from gong.checker.explain.explanation import Anomaly
lazy from gong.checker.explain.optional import optional
lazy from gong.checker.explain.wording.timeline import place
lazy from gong.checker.guarantees.rows import Row, tokens
lazy from gong.checker.input.scope import why_untested
lazy from gong.checker.values import Value, show, token, value_of
lazy from gong.checker.verdict import Counterexample, Invalid, Statistics, Undecided, Valid
lazy from gong.history import Operation

type Line = tuple[Row, str]
"""An operation of an explanation, and what to say about it."""

LISTED_MAX: Final = 10_000
"""The length at which a list in the figures is cut, so that a result stays a small file."""

_SHOWN_MAX: Final = 8
"""The number of items of each list that the summary shows."""


@dataclass(slots=True)
class Tally:
    """The findings of a model; see `gong.checker.verdict.Findings`."""

    figures: dict[str, Any] = field(default_factory=dict)
    summary: list[str] = field(default_factory=list)
    counts: dict[str, int] = field(default_factory=dict)
    """How often each anomaly occurred, by its name."""
    examples: dict[str, Counterexample] = field(default_factory=dict)
    """The first example of each anomaly, by its name."""
    undecided: str | None = None
    """Why the history may have an anomaly that was not found."""
    doubt: Kind = field(default=Kind.NOT_CHECKED, kw_only=True)
    """The kind of that reason."""
    lacking: str | None = None
    """Which operations the history lacks for a pass."""
    _lists: dict[str, list[tuple[Value, Hashable]]] = field(default_factory=dict)
    _culprits: dict[str, Row | Operation] = field(default_factory=dict)

    @contextmanager
    def keeping_anomalies(self) -> Iterator[None]:
        """Enclose a check. Once it has counted an anomaly, a bug in gong only ends the block.

        The counted anomalies stay, with or without their explanations. Before the first one, the
        exception is raised, because the rest of the check might have found one.
        """
        with optional("finish the check of the violation", CheckerError, only_if=self._has_counts):
            yield
        for anomaly, culprit in self._culprits.items():
            if anomaly not in self.examples:
                operation = culprit if isinstance(culprit, Operation) else culprit.operation
                self.examples[anomaly] = without_words(operation, anomaly)
        self._culprits.clear()  # a row would keep the history in memory

    def _has_counts(self) -> bool:
        return bool(self.counts)

    def is_first(self, anomaly: str, culprit: Row | Operation, count: int = 1) -> bool:
        """Count occurrences of an anomaly. If this returns True, the caller must `explain` it.

        Call this as soon as the anomaly is certain, and before any work on its explanation.
        """
        self.counts[anomaly] = self.counts.get(anomaly, 0) + count
        self._culprits.setdefault(anomaly, culprit)
        return anomaly not in self.examples

    def explain(
        self, anomaly: Anomaly | str, key: Value, summary: str, lines: Sequence[Line], reason: str
    ) -> None:
        """Keep the example of an anomaly. The last of `lines` is the operation that reveals it."""
        whole = [(row.operation, words) for row, words in lines]
        self.examples[anomaly] = counterexample_of(anomaly, key, summary, whole, reason)

    def cannot_pass(self, key: Value, reason: str, doubt: Kind = Kind.NOT_CHECKED) -> None:
        """Make the verdict undecided, unless there is an anomaly. The first reason is kept."""
        if self.undecided is None:
            self.undecided, self.doubt = _on_key(key, reason), doubt

    def require_acknowledged(self, f: str) -> None:
        """Withhold a pass unless the figure `acknowledged`, which counts `f`, is positive."""
        if not self.count("acknowledged"):
            self.lacks(None, why_untested(f))

    def lacks(self, key: Value, reason: str) -> None:
        """Like `cannot_pass`, for a history that only has too few operations of some kind."""
        self.lacking = self.lacking or _on_key(key, reason)

    def add(self, figure: str, count: int) -> None:
        """Increase the figure `FIGURE_count`."""
        self.figures[f"{figure}_count"] = self.count(figure) + count

    def count(self, figure: str) -> int:
        """Return the figure `FIGURE_count`."""
        count: int = self.figures.get(f"{figure}_count", 0)
        return count

    def add_items(self, figure: str, key: Value, items: Sequence[Hashable]) -> None:
        """Count these tokens, and list their values under `figure`, with the key if there is one."""
        self.add(figure, len(items))
        listed = self._lists.setdefault(figure, [])
        listed += ((key, item) for item in items[: LISTED_MAX - len(listed)])

    def summarize(self, title: str, *figures: str, singular: Sequence[str] = ()) -> None:
        """Add a line with the counts of these figures, and a line for each list that is not empty.

        The zeros come last, so that they do not hide a loss. If the names of the figures are plural
        nouns, `singular` has their forms for a count of one.
        """
        words = {figure: figure.replace("_", " ") for figure in figures}
        named = zip(figures, singular or words.values(), strict=True)
        counts = ", ".join(
            f"1 {one}" if self.count(figure) == 1 else f"{self.count(figure):,} {words[figure]}"
            for figure, one in sorted(named, key=lambda pair: not self.count(pair[0]))
        )
        self.summary.append(f"{title}: {counts}.")
        for figure in figures:
            self.add(figure, 0)
            if (listed := self._lists.get(figure)) is None:
                continue
            self.figures[figure] = [
                value_of(item) if key is None else {"key": key, "value": value_of(item)}
                for key, item in listed
            ]
            shown = [
                show(item) if key is None else f"{show(item)} (key {show(key)})"
                for key, item in listed[:_SHOWN_MAX]
            ]
            if (more := self.count(figure) - len(shown)) > 0:
                shown[-1] += f" and {more:,} more"
            if shown:
                self.summary.append(f"{words[figure].capitalize()}: {', '.join(shown)}.")

    def verdict(self, guarantee: str, keys: int) -> Valid | Invalid | Undecided:
        """Return the verdict. The counterexample is the anomaly that was explained first."""
        statistics = Statistics(partitions=keys)
        if len(self.counts) > 1:
            counts = ", ".join(f"{name} ({self.counts[name]:,})" for name in self.examples)
            self.summary.append(f"Anomalies: {counts}. The JSON result explains one of each.")
        if self.examples:
            return Invalid(guarantee, next(iter(self.examples.values())), self, statistics)
        if self.undecided is not None:
            return Undecided(self.undecided, statistics, self, doubt=self.doubt)
        if self.lacking is not None:
            return Undecided(
                self.lacking, statistics, self, lacks_operations=True, doubt=Kind.NO_RESULT
            )
        return Valid(guarantee, self, statistics)

    def as_json(self) -> dict[str, Any]:
        """Return the anomalies, each with one example, and the figures."""
        anomalies = [
            {
                "name": str(name),
                "count": self.counts[name],
                "key": example.key,
                "operations": list(example.operations),
                "explanation": example.explanation,
            }
            for name, example in self.examples.items()
        ]
        return {"anomalies": anomalies, "figures": self.figures}


def tokens_in(operation: Row) -> Sequence[Hashable]:
    """Return the tokens of the items that an operation returned. Null counts as an empty list.

    Raises:
        OperationError: the result is not a list.
    """
    items = operation.output
    if items is None:
        return []
    if isinstance(items, set | frozenset):
        items = sorted(items, key=repr)
    if not isinstance(items, list | tuple):
        raise refusal(operation, "return a list", items)
    return tokens(items)


def member_name(key: Value) -> Hashable:
    """Identify the key 5 with the key "5", because JSON objects have only strings as keys."""
    return str(key) if type(key) is int else token(key)


def integer(operation: Row, value: Value, expected: str) -> int:
    """Return `value` as an integer. `expected` completes the sentence "The operation must …".

    Raises:
        OperationError: it is not an integer.
    """
    if type(value) is int:
        return value
    if isinstance(value, float) and value.is_integer():
        return int(value)
    raise refusal(operation, expected, value)


def refusal(operation: Row, expected: str, found: Value) -> OperationError:
    """Return the error for an operation whose argument or result has the wrong form."""
    where = place(operation.operation)
    return OperationError(f"{where}: {operation.f} must {expected}, not {show(found)}")


def _on_key(key: Value, reason: str) -> str:
    return reason if key is None else f"on key {show(key)}, {reason}"
