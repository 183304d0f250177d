"""Read the values of `--known-failure`, and refuse those that are misspelt.

    ANOMALY[,ANOMALY…][: REGEX][ after FAULT[,FAULT…]]
    REGEX                                                  for dead threads and broken assertions

A value has only one of these forms. Otherwise `stuck` would accept each assertion that has this word.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from gong.conclusion import Declaration
from gong.findings import Column, Kind
from gong.harness.errors import InputError
lazy from gong.checker.known.names import closest_name
lazy from gong.harness.run.failure_names import NAMES

_WORDS: Final = re.compile(r"[\w ,-]+")
_INVARIANT: Final = f"{Kind.BROKEN_INVARIANT} "
_PREFIXES: Final = (_INVARIANT, "failed command ")
"""The user's own name follows each of these."""


def declarations_in(values: Iterable[str]) -> list[Declaration]:
    """Return the values that can be read as declarations."""
    return [each for each in map(Declaration.parse, values) if each]


def patterns_in(values: Iterable[str]) -> list[str]:
    """Return the values of the second form, which are those that name no failure."""
    return [each for each in values if not _names_failure(each)]


def _names() -> Sequence[str]:
    return [*map(str, NAMES)]


def _is_name(name: str) -> bool:
    return name in _names() or name.startswith(_PREFIXES)


def _names_failure(value: str) -> bool:
    declaration = Declaration.parse(value)
    return declaration is not None and any(map(_is_name, declaration.anomalies))


@dataclass(frozen=True, slots=True, kw_only=True)
class Vocabulary:
    """What the declarations of one test may name."""

    faults: Collection[str]
    places: Collection[str]
    """The roles and the nodes."""
    invariants: Collection[str]
    has_own_anomalies: bool = False
    """Whether the user's model may give its anomalies any name."""
    is_open: bool = False
    """Whether faults and invariants may be added later, as in a pytest function."""

    def refuse_misspelt(self, values: Iterable[str]) -> None:
        """Raise InputError for a value that could never accept what it seems to."""
        for value in values:
            if problem := next(self._problems(value), None):
                raise InputError(f"--known-failure {value!r}: {problem}")

    def _problems(self, value: str) -> Iterator[str]:
        declaration = Declaration.parse(value)
        if declaration is None or not _names_failure(value):
            yield from self._problems_of_pattern(value, declaration)
            return
        for name in declaration.anomalies:
            yield from self._problems_of_anomaly(name)
        for fault in declaration.faults:
            yield from self._problems_of_fault(fault)

    def _problems_of_pattern(self, value: str, declaration: Declaration | None) -> Iterator[str]:
        """Any text is a regular expression, so only one that resembles a declaration is refused."""
        advice = "If it is a regular expression, put it in parentheses"
        head, last = re.split(":| after ", value)[0].strip(), value.rpartition(" ")[2]
        ends_with_fault = any(_kind_of(each) in self.faults for each in last.split(","))
        begins_with_name = any(value.startswith(f"{name} ") for name in _names())
        names = re.split(r"\s*[|;]\s*| or | and ", head.removesuffix(" after"))
        if all(each in _names() for each in names) or (begins_with_name and ends_with_fault):
            yield f"expected ANOMALY[,ANOMALY][: REGEX][ after FAULT[,FAULT]]. {advice}"
        elif declaration and not self.has_own_anomalies and _WORDS.fullmatch(head):
            for name in head.split(","):
                if closest_name(name.strip(), _names()) or (declaration.faults and ends_with_fault):
                    yield f"{_unknown('failure', name.strip(), _names())}. {advice}"

    def _problems_of_anomaly(self, name: str) -> Iterator[str]:
        invariant = name.removeprefix(_INVARIANT)
        if not (_is_name(name) or self.has_own_anomalies):
            yield _unknown("failure", name, _names())
        elif name in Kind and name not in Column.RUN.kinds:
            yield (
                f"a run cannot accept {name!r}. Such a finding is only a note, or would leave "
                "nothing for a pass to rest on"
            )
        elif invariant != name and self.invariants and invariant not in self.invariants:
            yield _unknown("invariant", invariant, self.invariants)

    def _problems_of_fault(self, fault: str) -> Iterator[str]:
        kind = _kind_of(fault)
        if kind not in self.faults and (closest_name(kind, self.faults) or not self.is_open):
            yield _unknown("fault", kind, self.faults)
        # A search may choose another number of nodes, and an event has a syntax of its own.
        target = "" if "@" in fault else fault.partition(":")[2]
        known = {_without_number(each) for each in self.places}
        known |= {f"{caller}-{callee}" for caller in known for callee in known}
        if (
            target
            and fault not in self.faults
            and known.isdisjoint({target, _without_number(target)})
        ):
            yield _unknown("role or node", target, dict.fromkeys(self.places))


def _kind_of(fault: str) -> str:
    return re.split("[:@]", fault)[0]


def _without_number(node: str) -> str:
    return re.sub(r"-?\d+$", "", node)


def _unknown(noun: str, name: str, names: Collection[str]) -> str:
    said = f"there is no {noun} {name!r}"
    if closest := closest_name(name, names):
        return f"{said}; the closest is {closest!r}"
    if noun == "failure":
        return f"{said}; expected the name in an explanation, such as 'lost write' or 'stuck'"
    if noun == "fault":
        return f"{said}; expected a name as for --faults"
    return f"{said}; expected one of {', '.join(names)}"
