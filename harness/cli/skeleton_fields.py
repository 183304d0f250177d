"""Write the `yield` of a reader's skeleton from a sample of records.

A part is filled in only if exactly one field has a name that gong would read as that part. The meaning
of a code or of an error is never filled in: the skeleton lists the values, each with `...`.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from typing import Any, Final

from gong.history.operation import WITH_ARGUMENT, WITHOUT_ARGUMENT
from gong.history.schema import fields
lazy from gong.checker.answers import reports_failure
lazy from gong.checker.input.suspect_answers import is_timeout, is_word
lazy from gong.history.event import KINDS
lazy from gong.history.schema.fields import Record, plain
lazy from gong.history.schema.kinds import meaning_of

_Path = tuple[Any, ...]
"""The name of a field, or the names of an object and its field."""

_EXAMPLES_MAX: Final = 6
_CODES_MAX: Final = 12
"""A field with more values than this is not a code."""

_NAMED: Final = WITH_ARGUMENT | WITHOUT_ARGUMENT | {"delete"}

_OF_OUTCOME: Final = (*fields.STATUS, *fields.ERROR, "unknown")

_HINTS: Final = {
    "type": '"invoke", and then "ok", "fail" (no effect) or "info" (unknown, as after a timeout)',
    "outcome": '"ok" (also for "not found"), "fail" (no effect) or "info" (unknown)',
    "process": "the client, or str(line) if a completed operation has none",
    "f": "the name of the operation in the model",
    "key": "None if there is only one object",
    "value": "the argument, or a list of several",
    "output": 'the result; None for "not found"',
    "return": "None if the outcome is unknown, as after a timeout",
}
_OF_CAS: Final = {
    "value": "the argument; [old, new] for a cas, where old is None for an absent key",
    "output": 'the result; None for "not found", and True or False for a cas',
}
_ALWAYS_HINTED: Final = ("value", "output", "return")
"""The parts whose field may have the right name and still the wrong form."""
_OF_EVENTS: Final = (
    '# If calls and returns are separate records, yield "type" and, if there is one, "time", in',
    '# place of "call" and "return". The type is "invoke", and then "ok", "fail" or "info".',
)


class Layout:
    """The fields of some records, with the values that each of them has."""

    def __init__(self, records: Sequence[Record], operations: Sequence[str]) -> None:
        """`operations` are those of the model, or none if they are unknown."""
        self._records, self._operations = records, operations
        names = ", ".join(f'"{name}"' for name in operations)
        self._hints = _HINTS | ({"f": f"such as {names}"} if names else {})
        if "cas" in operations:
            self._hints |= _OF_CAS
        self._values: dict[_Path, list[Any]] = {}
        for record in records:
            for path, value in _leaves(record):
                self._values.setdefault(path, []).append(value)
        self._type = _only([path for path in self._values if self._has_event_types(path)])
        named = [path for path in self._named(fields.NAME) if path != self._type]
        self._f = _only(named or [p for p in self._named(fields.TYPE) if p != self._type])
        self._used: set[_Path] = set()

    def examples(self) -> list[Record]:
        """Return a record of each operation, type and shape. The fullest shows best what a code means."""
        by_code: dict[object, int] = {}
        by_shape: dict[object, int] = {}
        fullness = [sum(bool(value) for _, value in _leaves(record)) for record in self._records]
        for number, record in enumerate(self._records):
            leaves = {path: value for path, value in _leaves(record) if value is not None}
            code = repr([leaves.get(p or ()) for p in (self._f, self._type)])
            by_code[code] = max(by_code.get(code, number), number, key=fullness.__getitem__)
            by_shape.setdefault(tuple(leaves), number)
        numbers = [*dict.fromkeys((*by_code.values(), *by_shape.values()))][:_EXAMPLES_MAX]
        return [self._records[number] for number in numbers]

    def statement(self) -> Iterator[str]:
        """Yield the lines of the statement, without its indentation."""
        argument = self._of_side(fields.ARGUMENT, is_result=False)
        result = self._of_side(fields.ANSWER, is_result=True)
        if (
            self._named(fields.CALL)
            and not self._named(fields.RETURN)
            and self._has(result, int, float)
        ):
            result = None  # beside `invoke`, the field `response` may be the time of the return
        parts = {
            "process": self._code(_only(self._named(fields.PROCESS))),
            "f": self._operation(),
            "key": self._code(_only(self._named(fields.KEY))),
            "value": self._code(argument),
            "output": self._result(result),
            **(self._of_events() if self._type else self._of_operations()),
        }
        unused = [_spelled(path) for path in self._values if path not in self._used]
        if is_cas := self._is_cas(has_spare_fields=bool(unused)):
            if not self._has(argument, list):
                parts["value"] = f"[..., {parts['value']}] if {is_cas} else {parts['value']}"
            if not self._has(result, bool):
                parts["output"] = f"... if {is_cas} else {parts['output']}"
        if not self._type and parts["call"] == "...":
            yield from _OF_EVENTS
        if unused and self._used:
            yield f"# Not used yet: {', '.join(unused[:_CODES_MAX])}"
        if is_cas:
            yield f"f = {parts['f']}" + (f"  # {self._hints['f']}" if "..." in parts["f"] else "")
            parts["f"] = "f"
        yield "yield {"
        yield '    "line": line,'
        for part, code in parts.items():
            has_hint = part in _HINTS and ("..." in code or part in _ALWAYS_HINTED)
            yield f'    "{part}": {code},' + (f"  # {self._hints[part]}" if has_hint else "")
        yield "}"

    def _is_cas(self, *, has_spare_fields: bool) -> str | None:
        """Return the condition for a cas, if one has that name, or a code and room for its old value."""
        codes = self._codes(self._f) if self._f else []
        if named := [code for code in codes if _name(code) == "cas"]:
            return f"f == {named[0]!r}"
        has_codes = any(_name(code) not in _NAMED for code in codes)
        return (
            'f == "cas"' if has_codes and has_spare_fields and "cas" in self._operations else None
        )

    def _has_event_types(self, path: _Path) -> bool:
        return {*map(meaning_of, self._codes(path))} - {None} > {"invoke"}

    def _has(self, path: _Path | None, *kinds: type) -> bool:
        return any(isinstance(value, kinds) for value in self._values.get(path or (), ()))

    def _of_events(self) -> dict[str, str]:
        assert self._type is not None
        meanings = {word: meaning_of(word) for word in self._codes(self._type)}
        known = {word: meaning for word, meaning in meanings.items() if meaning in KINDS}
        time = _only(self._named(fields.TIME))
        return {
            "type": self._translated(self._type, known),
            **({"time": self._code(time)} if time else {}),
        }

    def _of_operations(self) -> dict[str, str]:
        call, return_ = (self._code(_only(self._named(n))) for n in (fields.CALL, fields.RETURN))
        times = {"call": call, "return": return_}
        if not (found := self._named(_OF_OUTCOME)):
            return times
        same = {kind: kind for kind in KINDS}
        return times | {"outcome": "..." if found[1:] else self._translated(found[0], same)}

    def _operation(self) -> str:
        codes = self._codes(self._f) if self._f else []
        known = {code: code for code in codes if code is None or _name(code) in _NAMED}
        return self._translated(self._f, known) if self._f else "..."

    def _result(self, path: _Path | None) -> str:
        """Return the code for the result, which replaces a placeholder such as "" with None."""
        code = self._code(path)
        words = Counter(each for each in self._values.get(path or (), ()) if isinstance(each, str))
        for word, _ in words.most_common(_CODES_MAX):
            if is_word(word) and not is_timeout(word) and not reports_failure(word):
                return f"None if {code} == {word!r} else {code}"
        return code

    def _of_side(self, names: Collection[str], *, is_result: bool) -> _Path | None:
        """Return the field of the argument or the result, which may be the `value` of an object."""
        values = [
            path
            for path in self._named(fields.VALUE)
            if any(_word(name) in fields.ANSWER for name in path[:-1]) == is_result
        ]
        return _only(self._named(names) or values)

    def _named(self, names: Collection[str]) -> list[_Path]:
        return [path for path in self._values if _word(path[-1]) in names]

    def _codes(self, path: _Path) -> list[Any]:
        """Return the distinct values of a field, or none if they are not codes."""
        values = self._values[path]
        if not all(isinstance(value, str | int | None) for value in values):
            return []
        codes = sorted({*values, *([None] if self._is_optional(path) else [])}, key=repr)
        return codes if len(codes) <= _CODES_MAX else []

    def _translated(self, path: _Path, known: dict[Any, Any]) -> str:
        """Return code that looks up a field in a table, unless the table would change nothing."""
        codes = self._codes(path)
        if not codes:
            return "..."
        if all(known.get(code, ...) == code for code in codes):
            return self._code(path)
        table = (
            f"{code!r}: {known[code]!r}" if code in known else f"{code!r}: ..." for code in codes
        )
        return f"{{{', '.join(table)}}}[{self._code(path)}]"

    def _code(self, path: _Path | None) -> str:
        if path is None:
            return "..."
        self._used.add(path)
        if not self._is_optional(path):
            return _spelled(path)
        *outer, last = path
        return f"(r.get({outer[0]!r}) or {{}}).get({last!r})" if outer else f"r.get({last!r})"

    def _is_optional(self, path: _Path) -> bool:
        return len(self._values[path]) < len(self._records)


def _leaves(record: Record) -> Iterator[tuple[_Path, Any]]:
    for name, value in record.items():
        if isinstance(value, dict):
            yield from (((name, inner), member) for inner, member in value.items())
        else:
            yield (name,), value


def _only(paths: Sequence[_Path]) -> _Path | None:
    return paths[0] if len(paths) == 1 else None


def _name(code: object) -> str:
    return str(code).lstrip(":").lower()


def _word(name: object) -> str:
    return plain(str(name))


def _spelled(path: _Path) -> str:
    return "r" + "".join(f"[{name!r}]" for name in path)
