"""Propose `--field` rules for records that gong has refused.

These are guesses from names and values. They are only printed, for the user to correct, so no
verdict rests on them. Where there is no guess, a rule has a placeholder in capitals.
"""

import re
from collections.abc import Collection, Iterator, Sequence
from typing import Final

from msgspec import UNSET

from gong.history.event import Value
from gong.history.operation import WITH_ARGUMENT, WITHOUT_ARGUMENT
from gong.history.schema import fields
from gong.history.schema.fields import Record, plain
from gong.history.schema.kinds import RETURNED, UNCLEAR, meaning_of
from gong.history.schema.mapping import is_unknown
from gong.history.schema.rules import ALIASES, DECODE, SKIP, value_at, word_of

_DEPTH_MAX: Final = 3
_WORDS_MAX: Final = 8
"""A field with more values than this holds no kinds of anything."""

_TOKEN: Final = re.compile(r"[A-Z]?[a-z]+|[A-Z]+(?![a-z])")
_TIME: Final = re.compile(r"-?[\d.]+([eE]\+?\d+)?|\d{4}-\d\d-\d\d.*|")
_ABSENT: Final = re.compile(r"nil|null|none|.*(notfound|nokey|nosuchkey)|404")
_SUCCESS: Final = re.compile(rf"{_ABSENT.pattern}|2\d\d|value|found|committed|applied")
_TROUBLE: Final = re.compile(r"err|fail|time|lost|unavail|unknown|pending|leader|^[345]\d\d$")

_RENAMED: Final = {
    "r": "read",
    "w": "write",
    "set": "put",
    "del": "delete",
    "enq": "enqueue",
    "deq": "dequeue",
}
_OPERATIONS: Final = WITH_ARGUMENT | WITHOUT_ARGUMENT | _RENAMED.keys()
_OF_CALLS: Final = {*fields.CALL, "send", "sent", "request", "req", "inv", "before"}
_OF_RETURNS: Final = {
    *fields.RETURN,
    *fields.ANSWER,
    "recv",
    "received",
    "resp",
    "res",
    "after",
    "done",
}
_OF_RESULTS: Final = {
    *fields.ANSWER,
    "return",
    "returned",
    "resp",
    "res",
    "read",
    "observed",
    "got",
}


def words_by_path(records: Sequence[Record]) -> dict[str, list[str]]:
    """Return the path of each field, with its distinct values in the order of their appearance."""
    found: dict[str, dict[str, None]] = {}
    for record in records:
        for name, member in record.items():
            for path, value in _leaves(name, member):
                words = found.setdefault(path, {})
                if value is not None:
                    words[word_of(value)] = None
    return {path: list(words) for path, words in found.items()}


def _leaves(path: str, value: Value) -> Iterator[tuple[str, Value]]:
    if not isinstance(value, dict) or path.count(".") >= _DEPTH_MAX:
        yield path, value
        return
    for name, member in value.items():
        is_variant = name.istitle() and (name.lower() in _OPERATIONS or meaning_of(name))
        if is_variant and len(value) == 1:
            yield path, name
            yield from _leaves(f"{path}.*", member)
        else:
            yield from _leaves(f"{path}.{name}", member)


def proposed_rules(records: Sequence[Record]) -> list[str]:
    """Return a rule for each part that gong would not find, or not understand, by itself."""
    proposal = _Proposal(records)
    are_events = proposal.add_type()
    has_cas = proposal.add_name()
    proposal.add_times(are_events=are_events)
    proposal.add_process(are_events=are_events)
    proposal.add("key", proposal.take(fields.KEY))
    proposal.add_outcome()
    proposal.add_values(has_cas=has_cas)
    return proposal.rules


def _tokens(path: str) -> list[str]:
    return [token.lower() for token in _TOKEN.findall(path)]


class _Proposal:
    """Gives each field to the first part that it suits."""

    def __init__(self, records: Sequence[Record]) -> None:
        self._records = records
        words = words_by_path(records)
        self.rules: list[str] = []
        self._words = words
        self._has_outcomes = False
        """Whether the types of the events are their outcomes."""
        self._free = [path for path in words if any(words[path])]

    def take(self, names: Collection[str], among: Collection[str] | None = None) -> str | None:
        """Claim the field that has one of these names, or else has one as a part of its path."""
        free = [path for path in self._free if among is None or path in among]
        exact = [path for path in free if plain(path.rpartition(".")[2]) in names]
        similar = [path for path in free if any(token in names for token in _tokens(path))]
        return self._take_first([*exact, *similar])

    def _take_first(self, paths: Sequence[str]) -> str | None:
        if not paths:
            return None
        self._free.remove(paths[0])
        return paths[0]

    def add(self, name: str, path: str | None, words: dict[str, str] | None = None) -> None:
        """Add a rule, unless there is no such field or gong reads it anyway."""
        if path is None:
            return
        known = ALIASES[name.partition("_")[0]]
        if name in ("f", "type"):
            known = (*known, *fields.TYPE)
        is_enum = any(other.startswith(f"{path}.*") for other in self._words)
        is_omitted = name.startswith("return") and UNSET in self._values_at(path)
        if words:
            pairs = (f"{word.replace(',', '*')}={meaning}" for word, meaning in words.items())
            self.rules.append(f"{name}={path}:{','.join(pairs)}")
        elif is_enum or is_omitted or "." in path or plain(path) not in known:
            self.rules.append(f"{name}={path}")

    def _values_at(self, path: str) -> list[Value]:
        return [value_at(record, path) for record in self._records]

    def _enumerations(self) -> list[str]:
        return [path for path in self._free if len(self._words[path]) <= _WORDS_MAX]

    def add_type(self) -> bool:
        """Find the field that tells invocations from responses, and return whether there is one."""
        found = [p for p in self._enumerations() if any(map(_is_invocation, self._words[p]))]
        if (path := self._take_first(found)) is None:
            return False
        words = {}
        for word in self._words[path]:
            if meaning_of(word) == UNCLEAR:
                words[word] = "info"
            elif meaning_of(word) is None and _is_invocation(word):
                words[word] = "invoke"
            elif meaning_of(word) is None:
                words[word] = "return" if plain(word) in _OF_RETURNS else "MEANING"
        self.add("type", path, words)
        self._has_outcomes = "ok" in map(meaning_of, self._words[path])
        return True

    def add_name(self) -> bool:
        """Find the name of the operation, and return whether one is a cas."""
        found = [p for p in self._enumerations() if _OPERATIONS & {*map(plain, self._words[p])}]
        path = self.take((*fields.NAME, *fields.TYPE), found or None) or self._take_first(found)
        names = self._words[path] if path else []
        words = {name: name[1:] for name in names if name.startswith(":")}
        words |= {name: _RENAMED[plain(name)] for name in names if plain(name) in _RENAMED}
        words |= {name: "NAME" for name in names[:_WORDS_MAX] if name.isdecimal()}
        if path and self._has_remarks(path):
            words[""] = SKIP
        self.add("f", path or "PATH", words)
        return "cas" in map(plain, names)

    def _has_remarks(self, name_path: str) -> bool:
        """Whether records without an operation's name exist, and are no responses to any client."""
        nameless = [r for r in self._records if value_at(r, name_path) is UNSET]
        tokens = {token for record in nameless for name in record for token in _tokens(name)}
        return bool(nameless) and tokens.isdisjoint({"id", "history", *fields.PROCESS})

    def add_times(self, *, are_events: bool) -> None:
        """Find the time of an event, or the two of an operation."""
        numeric = [path for path in self._free if all(map(_TIME.fullmatch, self._words[path]))]
        times = [p for p in numeric if {"id", *fields.VALUE}.isdisjoint(_tokens(p))]
        if are_events:
            self._add_time("time", self.take({*fields.TIME, "t"}, times))
            return
        call = self.take(_OF_CALLS, times) or self.take({*fields.TIME, "t"}, times)
        self._add_time("call", call or "PATH")
        times = [path for path in times if plain(path) not in ("output", "result")]
        end = self.take(fields.RETURN, times) or self.take({*_OF_RETURNS, "t"}, times)
        if end is None and (duration := self.take(("duration", "latency", "elapsed"), times)):
            self._add_time("duration", duration)
        else:
            self._add_time("return", end or "PATH")

    def _add_time(self, part: str, path: str | None) -> None:
        if path is None:
            return
        nanoseconds = path.replace(".secs", ".nanos")
        if nanoseconds in self._free:  # a time of Rust
            self._free.remove(nanoseconds)
            self.add(part, f"{path},{nanoseconds}")
            return
        units = [token for token in _tokens(path) if token in fields.UNITS]
        never = [w for w in ("0", "-1") if part == "return" and w in self._words.get(path, ())]
        self.add("_".join([part, *units[-1:]]), path, dict.fromkeys(never, "null"))

    def add_process(self, *, are_events: bool) -> None:
        """Find a client, or else an ID, that every record has."""
        everywhere = [
            path
            for path in self._free
            if all(value_at(record, path) not in (None, UNSET) for record in self._records)
        ]
        path = self.take(fields.PROCESS, everywhere) or self.take(["id"], everywhere)
        path = path or self.take(fields.PROCESS) or self.take(["id"])
        if path is None:
            self.rules.append("process=PATH" if are_events else "process=")
        elif are_events and self._goes_on_after_timeout(path):
            self.rules.append(f"process={path}")  # any rule allows that
        else:
            self.add("process", path)
        if any(isinstance(record.get("node"), int) for record in self._records):
            self.rules.append("node=node")  # a rule makes names of numbers

    def _goes_on_after_timeout(self, path: str) -> bool:
        timed_out = set()
        for record in self._records:
            process = repr(value_at(record, path))
            if is_unknown(record):
                timed_out.add(process)
            elif process in timed_out:
                return True
        return False

    def add_outcome(self) -> None:
        """Translate each error as `info`, which never causes a false violation."""
        with_ok = [
            p for p in self._enumerations() if {"ok", "success"} & {*map(plain, self._words[p])}
        ]
        # A field with the results of reads may have "OK" for writes.
        values = {
            w for p in self._free if _tokens(p)[-1:] == ["value"] for w in self._words[p] if w
        }
        with_ok = [path for path in with_ok if values.isdisjoint(self._words[path])]
        path = self.take(("outcome", "status", "ok", "success")) or self._take_first(with_ok)
        if path is not None:
            clear = ("ok", "fail", "info", RETURNED)
            odd = [word for word in self._words[path] if word and meaning_of(word) not in clear]
            self.add("outcome", path, {word: _outcome_of(word) for word in odd[:_WORDS_MAX]})
        elif not self._has_outcomes and (path := self.take((*fields.ERROR, "unknown", "timeout"))):
            fine = [w for w in self._words[path] if w == "false" or _ABSENT.fullmatch(plain(w))]
            self.add("outcome", path, dict.fromkeys(["", *fine], "ok") | {"*": "info"})

    def add_values(self, *, has_cas: bool) -> None:
        """Find the argument and the result."""
        results = [path for path in self._free if not _OF_RESULTS.isdisjoint(_tokens(path))]
        # `read_data` may be a result, but `read_mode` only describes one.
        named = [path for path in results if _tokens(path)[-1] in (*_OF_RESULTS, "data", "v")]
        output = self.take(fields.VALUE, results) or self.take(_OF_RESULTS, named)
        old = self.take(("old", "expected", "expect", "from")) if has_cas else None
        new = self.take(("new", "to")) if old else None
        names = (*fields.ARGUMENT, "v", "data", "payload")
        value = self.take(fields.VALUE) or self.take(names)
        if value and value[-1].isdecimal():  # of arg1 and arg2, either may be the key
            self.rules += ["key=PATH", "value=PATH"]
            return
        self.add("value", value or new, None if output else self._result_words(value, value))
        self.add("output", output, self._result_words(output, value))
        if old:
            self.rules.append(f"cas.value={old},{new or value or 'PATH'}")
        flags = [p for p in self._free if {*map(plain, self._words[p])} <= {"true", "false"}]
        if has_cas and (swapped := self.take(("swapped", "applied", "cas"), flags)):
            self.rules.append(f"cas.output={swapped}")

    def _result_words(self, path: str | None, argument: str | None) -> dict[str, str]:
        """Translate placeholders for a missing value, and numbers that came back as strings."""
        if path is None:
            return {}
        words = self._words[path]
        found = {word: "null" for word in words if not word or _ABSENT.fullmatch(plain(word))}
        if sum(map(str.isdecimal, words)) > 1:  # among other numbers, this is no HTTP status
            found.pop("404", None)
        numbers = {str(v) for v in self._values_at(argument or path) if type(v) is int}
        if any(isinstance(v, str) and v in numbers for v in self._values_at(path)):
            found["*"] = DECODE
        return found


def _is_invocation(word: str) -> bool:
    return meaning_of(word) == "invoke" or plain(word) == "inv"


def _outcome_of(word: str) -> str:
    if _SUCCESS.fullmatch(plain(word)):
        return "ok"
    # Taking a success for an unknown outcome would leave its result unchecked.
    return "info" if meaning_of(word) == UNCLEAR or _TROUBLE.search(plain(word)) else "MEANING"
