"""Apply the rules of `--field` to records, so that the usual readers understand any layout.

A field that no rule mentions keeps its usual meaning. If it has none, `unknown_fields` still sees it.
"""

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from copy import copy
from functools import lru_cache
from typing import Final

from msgspec import UNSET

from gong.history.schema import fields
lazy from gong.history.errors import HistoryError
lazy from gong.history.event import Value
lazy from gong.history.history import Omitted
lazy from gong.history.operation import WITHOUT_ARGUMENT
lazy from gong.history.schema.durations import with_returns
lazy from gong.history.schema.fields import Record
lazy from gong.history.schema.header import Records, is_header
lazy from gong.history.schema.kinds import is_finished, meaning_of
lazy from gong.history.schema.rules import (
    ALIASES,
    RECORDS,
    SKIP,
    TIMES,
    WORDS,
    Rule,
    getter,
    value_at,
    word_of,
)
lazy from gong.history.schema.times import SECOND_NS

_NEVER_IGNORED: Final = frozenset({*fields.KEY, *fields.AROUND_KEYS, *fields.STATUS, *fields.ERROR})
"""These count inside a nested object too, because a false violation could follow without them."""

_SCALARS: Final = frozenset({str, int, float, bool})

_plain: Final = lru_cache(maxsize=1024)(fields.plain)


class FieldMap:
    """The rules for the files of one history."""

    def __init__(self, given: Mapping[str, str], *, files: int = 1) -> None:
        """`given` maps each NAME to the rest of its rule. Raises HistoryError."""
        self.array: Final = given.get(RECORDS)
        self.rules: Final = [Rule.parse(name, given[name]) for name in given if name != RECORDS]
        self.paths: Final = [path for rule in self.rules for path in rule.paths]
        self._unseen = self.paths
        """The paths that no record has had. After the last file, they must be misspelled."""
        self._files_left = files
        self.omitted = Omitted()
        """What the rules have hidden in the latest file."""
        self._general = _Rewriter(self.rules, "")
        # A read has its own rewriter, as its `value` may be its result.
        names = {rule.operation for rule in self.rules} | WITHOUT_ARGUMENT
        special = {f: _Rewriter(self.rules, f) for f in names if f}
        self._special = {
            f: each for f, each in special.items() if each.effect != self._general.effect
        }

    def for_trial(self) -> FieldMap:
        """Return a copy for a part of a file, which need not have every field."""
        trial = copy(self)
        trial._unseen = []  # noqa: SLF001 - it is of this class
        return trial

    def name_of(self, column: str) -> str:
        """Return the name that decides the type of a table's column, or "" for plain text."""
        parts = [r.part for r in self.rules for p in r.paths if column in (p, p.partition(".")[0])]
        if typed := [part for part in parts if part not in (*WORDS, "error")]:
            return "time" if typed[0] in TIMES else typed[0]
        if any(path.startswith(f"{column}.") for path in self.paths):
            return "value"  # the cells hold JSON
        return "" if parts or self._general.replaces(column) else column

    def words_in(self, column: str) -> list[str]:
        """Return the words that are translated in a table's column, except for numbers."""
        words = (word for rule in self.rules if column in rule.paths for word in rule.words)
        return [word for word in words if word and not word[-1].isdecimal()]

    def apply(self, records: Records) -> Iterator[tuple[int, Record]]:
        """Yield the records of one file with gong's names and words. Raises HistoryError."""
        rewritten = self._rewritten(records)
        durations = [rule.name for rule in self.rules if rule.part == "duration"]
        return with_returns(list(rewritten), durations) if durations else rewritten

    def _rewritten(self, records: Records) -> Iterator[tuple[int, Record]]:
        invoked: dict[str, str] = {}
        timeouts, skipped, hidden = Counter[str](), 0, dict[str, None]()
        for number, (line, record) in enumerate(records):
            if is_header(record):
                yield line, record
                continue
            if self._unseen:
                self._unseen = [path for path in self._unseen if value_at(record, path) is UNSET]
            ours = self._general.rewrite(record, number, hidden)
            process = None
            if self._special:
                process = word_of(_first(ours, fields.PROCESS))
                # A response need not repeat the name of its operation.
                f = invoked[process] = _operation_of(ours) or invoked.get(process, "")
                if f in self._special:
                    ours = self._special[f].rewrite(record, number, hidden)
            if SKIP in map(ours.get, WORDS):
                skipped += 1
                continue
            if (is_unknown := _is_unknown(ours)) or timeouts:
                process = word_of(_first(ours, fields.PROCESS)) if process is None else process
                rename_after_timeout(ours, process, timeouts, is_unknown=is_unknown)
            yield line, ours
        self.omitted = Omitted(tuple(name for name in hidden if name not in self.paths), skipped)
        self._files_left -= 1
        if self._unseen and not self._files_left:
            raise HistoryError(f"--field: no record has the field {self._unseen[0]}")


def rename_after_timeout(
    ours: Record, process: str, timeouts: Counter[str], *, is_unknown: bool
) -> None:
    """An operation with an unknown outcome never ends, so its client goes on as another process."""
    if process in timeouts:
        ours["process"] = f"{process} ({timeouts[process] + 1})"
    if is_unknown and process != "nemesis" and "session" not in ours and not is_finished(ours):
        timeouts[process] += 1


class _Rewriter:
    """The rules that apply to the records of one operation."""

    def __init__(self, rules: Sequence[Rule], f: str) -> None:
        chosen = {rule.part: rule for rule in rules if not rule.operation}
        chosen |= {rule.part: rule for rule in rules if rule.operation == f}
        self._rules = chosen
        self._replaced = {alias for part in chosen for alias in ALIASES[part]}
        self._consumed = {path for rule in chosen.values() for path in rule.paths}
        if "output" in chosen and f not in WITHOUT_ARGUMENT:  # `value` is also the argument
            self._consumed -= {p for p in chosen["output"].paths if _plain(p) in fields.VALUE}
        self._opened = {p.partition(".")[0] for rule in rules for p in rule.paths if "." in p}
        self.effect: Final = chosen, self._consumed
        """It is equal for two rewriters that treat every record alike."""
        self._steps = [(rule, _plain_getter(rule)) for rule in chosen.values()]

    def replaces(self, name: str) -> bool:
        """Whether a rule supplies the part for which this field would stand."""
        return _plain(name) in self._replaced

    def rewrite(self, record: Record, number: int, hidden: dict[str, None]) -> Record:
        """Return a new record. `number` is its position, and `hidden` gets the fields that rules replace."""
        ours = self._unmapped(record)
        for name in [name for name in ours if self.replaces(name)]:
            if ours.pop(name) is not None:
                hidden[name] = None
        for rule, get in self._steps:
            if get is not None and type(value := get(record)) in _SCALARS:
                ours[rule.name] = rule.translated(value) if rule.words else value
                continue
            part = rule.part
            items = [rule.translated(item) for item in rule.recorded(record)]
            match items:
                case [] if part == "process":
                    ours[part] = number
                case []:
                    pass
                case [None] if part in ("key", "f"):
                    pass  # a response has those of its invocation
                case [int(node)] if part == "node":
                    ours[part] = str(node)
                case [int(seconds), int(nanoseconds)] if part in TIMES:
                    ours[rule.name] = seconds * SECOND_NS + nanoseconds
                case [None, None] | [_]:
                    ours[rule.name] = items[0]
                case _:
                    ours[rule.name] = word_of(items) if part in ("process", "key") else items
        if (outcome := self._rules.get("outcome")) and outcome.items:
            _reconcile_error(ours, outcome.recorded(record)[0])
        return ours

    def _unmapped(self, record: Record) -> Record:
        """Return the fields that the rules leave, including the rest of the objects that they enter."""
        rest = {}
        for name, value in record.items():
            if name in self._consumed or (value is None and _plain(name) in fields.KEY):
                continue
            if name not in self._opened:
                rest[name] = value
            elif isinstance(value, dict):
                for inner, member in value.items():
                    if (path := f"{name}.{inner}") not in self._consumed:
                        rest.setdefault(inner if _plain(inner) in _NEVER_IGNORED else path, member)
        return rest


def _plain_getter(rule: Rule) -> Callable[[Record], Value] | None:
    """Compile a rule that only copies a scalar from one path, or translates it. Others get None."""
    is_copied = rule.part != "node" and (rule.part not in ("key", "f") or not rule.words)
    return getter(rule.paths[0]) if is_copied and len(rule.paths) == 1 else None


def _reconcile_error(ours: Record, word: Value) -> None:
    """The user has said what a word means, so an error such as "no key" does not contradict an ok."""
    if ours["outcome"] == "ok":
        for name in [name for name in ours if _plain(name) in fields.ERROR]:
            del ours[name]
    elif ours["outcome"] in ("fail", "info") and isinstance(word, str):
        ours["error"] = _first(ours, fields.ERROR) or word


def _first(record: Record, aliases: Sequence[str]) -> Value:
    present = {_plain(name): value for name, value in record.items() if value is not None}
    return next((present[alias] for alias in aliases if alias in present), None)


def _operation_of(ours: Record) -> str:
    name = _first(ours, fields.NAME)
    if name is None:
        kinds = (value for field, value in ours.items() if _plain(field) in fields.TYPE)
        name = next((kind for kind in kinds if meaning_of(kind) is None), None)
    return word_of(name).lower()


@lru_cache(maxsize=1024)
def _with_outcomes(names: tuple[str, ...]) -> list[str]:
    return [name for name in names if _plain(name) in (*fields.TYPE, "outcome", "status")]


def _is_unknown(ours: Record) -> bool:
    """Whether a record says that the outcome of its operation is unknown."""
    meanings = {meaning_of(ours[name]) for name in _with_outcomes(tuple(ours))}
    return "info" in meanings and "invoke" not in meanings
