r"""Read and write EDN, Clojure's data notation, to the extent that histories use it.

    nil true false 1 1N 0x1f 1.5 "s" \c    None, bool, int, float, str
    :keyword symbol                        str; a keyword keeps its colon: ":read"
    1/3   0.1234567890123456789M           str: no float is equal to these
    [] () #{}                              list; a set is sorted, so equal sets are equal lists
    {}                                     dict; a collection as a key becomes a canonical str
    #:ns{:a 1}                             the same as {:ns/a 1}
    #tag value                             the value
    ; comment   #_ discarded   ^metadata   nothing

Several kinds of values become a str, so a history that has both `a` and `"a"` is refused.

One regular expression finds the tokens, and treats a run of atoms as one token. An explicit stack
tracks nesting, so deep nesting cannot exhaust Python's stack. Each distinct keyword or number is
parsed only once.

This follows the specification at github.com/edn-format/edn, plus what Clojure's printer adds to it.
"""

import math
import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

from gong.history.errors import HistoryError, NeedsRest
lazy from gong.history.files.lines import is_one_record, torn_line, unclosed_list
lazy from gong.history.formats.edn_atoms import Atoms
lazy from gong.history.nesting import DEPTH_MAX, end_of
lazy from gong.history.positions import Cursor, positioned
lazy from gong.history.values import Double

_TOKEN: Final = re.compile(
    r"""[\s,]*+(?:;[^\n]*+[\s,]*+)*+
    (?: ((?:[^\s,;"(){}\[\]\\\#^][^\s,;"(){}\[\]\\]*+[\s,]*+)++)  # 1 atoms in a row
      | ([(){}\[\]]|\#\{)                            # 2 bracket
      | "((?:[^"\\]++|\\.)*+)"                       # 3 string
      | (\\(?:[A-Za-z0-9]++|.))                      # 4 character
      | (\#_|\#?\^)                                  # 5 discard; metadata
      | (\#\#-?[A-Za-z]++)                           # 6 symbolic number
      | (\#:?[A-Za-z][^\s,;"(){}\[\]\\]*+)           # 7 tag, or the namespace of a map's keys
      | (\Z)                                         # 8 end
      | (.)                                          # 9 none of these
    )""",
    re.VERBOSE | re.DOTALL,
)
_ATOMS: Final = 1
_BRACKET: Final = 2
_STRING: Final = 3
_CHARACTER: Final = 4
_DISCARD: Final = 5
_NUMBER: Final = 6
_TAG: Final = 7
_END: Final = 8
_PREFIXES: Final = frozenset({_DISCARD, _TAG})
_DISCARDS: Final = frozenset({"#_", "^", "#^"})
_KEYWORD: Final = re.compile(r":[A-Za-z*!_?$%&=<>][\w*!?$%&=<>.+/-]*", re.ASCII)
_ESCAPE: Final = re.compile(r"\\(u[0-9a-fA-F]{4}|.)", re.DOTALL)
_ESCAPED: Final = {"t": "\t", "r": "\r", "n": "\n", "\\": "\\", '"': '"', "b": "\b", "f": "\f"}
_CHARACTERS: Final = {
    "newline": "\n",
    "return": "\r",
    "space": " ",
    "tab": "\t",
    "formfeed": "\f",
    "backspace": "\b",
}
_SYMBOLIC: Final = {"##Inf": float("inf"), "##-Inf": float("-inf"), "##NaN": float("nan")}
_SHOWN: Final = 20
_CLOSING: Final = {"(": ")", "[": "]", "{": "}", "#{": "}"}
_NEXT_VALUE: Final = re.compile(r"\n[ \t\r,]*+[\[({#]")

_Located = tuple[tuple[int, int], Any]
"""A value with its line and column."""


def read_one(text: str, *, doubles: bool = False) -> Any:  # noqa: ANN401
    """Return the only value of `text`."""
    values = [*_Reader(text, doubles=doubles).read(unwrap=False)]
    if len(values) != 1:
        raise HistoryError(f"expected one EDN value, found {len(values)}")
    return values[0][1]


def read_all(
    text: str,
    *,
    source: str | None = None,
    unwrap: bool = False,
    first_line: int = 1,
    doubles: bool = False,
) -> Iterator[tuple[int, Any]]:
    """Yield each top-level value with its first line, which is a `Position` if the line is shared.

    With `unwrap`, a text that begins with `[` or `(` is taken as one list, and its elements are
    yielded instead. With `doubles`, 1.0 is a `Double`.

    Raises:
        HistoryError: the text is not EDN. This is raised when iteration reaches the problem.
    """
    reader = _Reader(text, source=source, first_line=first_line, doubles=doubles)
    return positioned(reader.read(unwrap=unwrap))


def read_maps(
    text: str, *, source: str | None, warnings: list[str], doubles: bool = False
) -> Iterator[tuple[int, Any]]:
    """Yield the records of a history, which is a stream of values or one list of them.

    A truncated last value is dropped, and reported in `warnings`.

    Raises:
        HistoryError: the text is not EDN, or its operations have a string and an equal symbol.
    """
    reader = _Reader(text, source=source, doubles=doubles)
    yield from positioned(reader.until_torn(reader.read(unwrap=True), warnings))
    if reader.has_look_alikes:  # usually only in stack traces, so look where they are
        reader = _Reader(text, source=source, marks_strings=True)
        maps = positioned(reader.until_torn(reader.read(unwrap=True), []))
        _reject_look_alikes(((line, _checked_part(each)) for line, each in maps), source)


def reject_look_alikes(values: Mapping[str, int], source: str | None) -> None:
    """Do what `read_maps` does for the texts of single values, each with its line."""
    if any('"' in text for text in values):
        marked = _Reader("\n".join(values), marks_strings=True).read(unwrap=False)
        pairs = zip(values.values(), marked, strict=True)
        _reject_look_alikes(((line, value) for line, (_, value) in pairs), source)


def _checked_part(record: Any) -> Any:  # noqa: ANN401
    if not isinstance(record, dict) or ":process" not in record:
        return record
    is_client = isinstance(record[":process"], int)
    return [record.get(name) for name in (":key", ":keyspace", ":value") if is_client]


def _reject_look_alikes(marked: Iterable[tuple[int, Any]], source: str | None) -> None:
    lines: dict[str, int] = {}
    for line, value in marked:
        for word in _words_in(value):
            bare = word.removeprefix('"')
            if (twin := bare if bare != word else f'"{bare}') in lines:
                raise HistoryError(
                    f"{bare} is a string in only one of this line and line {lines[twin]}. Those "
                    "are different values in EDN, but not for gong; write both in the same way",
                    line,
                    source,
                )
            lines.setdefault(word, line)


def _words_in(value: object) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, list | dict):
        for item in [*value, *value.values()] if isinstance(value, dict) else value:
            yield from _words_in(item)


def write_one(value: Any) -> str:  # noqa: ANN401
    """Format a JSON value as EDN. A string that begins with a colon becomes a keyword again."""
    match value:
        case None:
            return "nil"
        case bool():
            return "true" if value else "false"
        case str():
            return value if value[:1] == ":" and _KEYWORD.fullmatch(value) else _quoted(value)
        case list() | tuple():
            return f"[{' '.join(map(write_one, value))}]"
        case dict():
            pairs = (f"{write_one(key)} {write_one(item)}" for key, item in value.items())
            return f"{{{', '.join(pairs)}}}"
        case float() if not math.isfinite(value):
            return "##NaN" if math.isnan(value) else "##Inf" if value > 0 else "##-Inf"
        case float() if value.is_integer() and not isinstance(value, Double):
            return str(int(value))  # in JSON 1.0 is 1, in Clojure it is not
        case int() | float():
            return repr(value)
        case _:
            raise TypeError(f"{type(value).__name__} cannot be written as EDN: {value!r}")


def _quoted(text: str) -> str:
    return '"' + text.replace("\\", "\\\\").replace('"', '\\"') + '"'


class _Frame:
    """An open bracket, and the items that have been read inside it so far."""

    __slots__ = ("begin", "bracket", "in_key", "items", "prefixes")

    def __init__(self, bracket: str, begin: int, *, in_key: bool = False) -> None:
        self.bracket = bracket
        self.in_key = in_key
        """Whether the collection is the key of a map, or a part of one."""
        self.begin = begin
        """The offset of the bracket."""
        self.items: list[Any] = []
        self.prefixes: list[str] = []
        """Tags and `#_` that wait for their value, the innermost last."""


class _Reader:
    """Parses one EDN text in a single pass."""

    def __init__(
        self,
        text: str,
        *,
        source: str | None = None,
        first_line: int = 1,
        doubles: bool = False,
        marks_strings: bool = False,
    ) -> None:
        """With `marks_strings`, each string keeps its opening quote."""
        self._mark = '"' if marks_strings else ""
        self._strings: set[str] = set()
        self._text = text
        self._source = source
        self._cursor = Cursor(text, first_line)
        self._atoms = Atoms(doubles=doubles)
        self._stack: list[_Frame] = [_Frame("", 0)]
        self._is_at_end = False

    @property
    def has_look_alikes(self) -> bool:
        """Whether a string so far has become equal to a symbol, a keyword, a character or a ratio."""
        return not self._strings.isdisjoint(self._atoms.words)

    def read(self, *, unwrap: bool) -> Iterator[_Located]:  # noqa: PLR0912 - one dispatch
        stack = self._stack
        for token in _TOKEN.finditer(self._text, self._enter_list() if unwrap else 0):
            kind = token.lastindex
            assert kind is not None
            word = token[kind]
            begin = token.start(kind)
            if kind == _ATOMS:
                if len(stack) > 1 and not stack[-1].prefixes:
                    self._extend(stack[-1].items, word, begin)
                else:
                    yield from self._take_atoms(word, begin)
                continue
            if kind == _BRACKET and word in _CLOSING:
                self._open(word, begin)
                continue
            if kind == _BRACKET:
                value, begin = self._close(word, begin)
                if not stack:
                    self._expect_end(token.end())
                    return
            elif kind in _PREFIXES:
                stack[-1].prefixes.append(word)
                continue
            elif kind == _END:
                break
            else:
                value = self._other(kind, word, begin)
            frame = stack[-1]
            if frame.prefixes and _is_discarded(frame.prefixes):
                continue
            if len(stack) > 1:
                frame.items.append(value)
            else:
                yield self._cursor.record_at(begin), value
        self._check_closed()

    def until_torn(self, values: Iterator[_Located], warnings: list[str]) -> Iterator[_Located]:
        """Yield this reader's `values`, ending with a warning if the last one is truncated."""
        try:
            yield from values
        except HistoryError:
            if not self._is_torn():
                raise
            outermost, *open_frames = self._stack
            if outermost.bracket:
                line = self._cursor.error_at(outermost.begin)
                warnings.append(unclosed_list(outermost.bracket, line))
            else:
                begin = open_frames[0].begin if open_frames else len(self._text.rstrip())
                warnings.append(torn_line(self._cursor.error_at(begin)))

    def _is_torn(self) -> bool:
        """Whether the value that could not be read is the last one, and lacks its end."""
        if len(self._stack) < 2:
            return self._is_at_end
        begin = self._stack[1].begin
        rest = self._text[begin:]
        if "\n" not in rest:
            return (self._is_at_end or end_of(rest.encode(), 0) is None) and is_one_record(rest)
        # A bracket that is missing further up would swallow all values that follow it.
        return self._is_at_end and _NEXT_VALUE.search(rest, 1) is None and is_one_record(rest)

    def _check_closed(self) -> None:
        self._is_at_end = True
        frame = self._stack[1 if len(self._stack) > 1 else 0]
        if frame.bracket:
            raise self._error(f"{frame.bracket} is never closed", frame.begin, NeedsRest)
        if frame.prefixes:
            raise self._error(f"{frame.prefixes[-1]} has no value", len(self._text), NeedsRest)

    def _enter_list(self) -> int:
        """If the text begins with a list, make it the outermost level. Return where to continue."""
        token = _TOKEN.match(self._text)
        if token is None or token[_BRACKET] not in {"[", "("}:
            return 0
        self._stack[0] = _Frame(token[_BRACKET], token.start(_BRACKET))
        return token.end()

    def _expect_end(self, offset: int) -> None:
        token = _TOKEN.match(self._text, offset)
        if token is None or token.lastindex != _END:
            raise self._error("expected nothing after the list of operations", offset)

    def _open(self, bracket: str, begin: int) -> _Frame:
        if len(self._stack) > DEPTH_MAX:
            raise self._error(f"nested deeper than {DEPTH_MAX} brackets", begin)
        outer = self._stack[-1]
        is_key = outer.bracket == "{" and len(outer.items) % 2 == 0
        frame = _Frame(bracket, begin, in_key=is_key or outer.in_key)
        self._stack.append(frame)
        return frame

    def _close(self, bracket: str, begin: int) -> tuple[Any, int]:
        """Return the value that ends here and where it began."""
        frame = self._stack[-1]
        if _CLOSING.get(frame.bracket) != bracket:
            expected = _CLOSING.get(frame.bracket, "a value")
            raise self._error(f"found {bracket} where {expected} was expected", begin)
        if frame.prefixes:
            raise self._error(f"{frame.prefixes[-1]} has no value", begin)
        self._stack.pop()
        outer = self._stack[-1] if self._stack else frame
        value: Any = frame.items
        if frame.bracket == "{":
            namespace = outer.prefixes[-1] if outer.prefixes else ""
            value = self._map(frame.items, frame.begin, namespace)
        elif frame.bracket == "#{":
            value = _sorted(frame.items)
        if frame.in_key:
            spelling = _spelling(frame.bracket, value)
            value = _Spelling(spelling) if outer.in_key else spelling
        return value, frame.begin

    def _map(self, items: list[Any], begin: int, prefix: str) -> dict[Any, Any]:
        if len(items) % 2:
            raise self._error("a map has a key without a value", begin)
        keys = items[::2]
        if prefix.startswith("#:"):
            keys = [_qualified(key, prefix[2:]) for key in keys]
        made = dict(zip(keys, items[1::2], strict=True))
        if len(made) < len(keys):
            raise self._error("a map has the same key twice", begin)
        return made

    def _extend(self, items: list[Any], run: str, begin: int) -> None:
        try:
            items.extend(map(self._atoms.__getitem__, run.replace(",", " ").split()))
        except ValueError as why:
            raise self._error(str(why), begin) from why

    def _take_atoms(self, run: str, begin: int) -> Iterator[_Located]:
        """Process a run of atoms one by one, and yield those at the outermost level."""
        frame = self._stack[-1]
        for word in run.replace(",", " ").split():
            begin = self._text.index(word, begin)
            try:
                value = self._atoms[word]
            except ValueError as why:
                raise self._error(str(why), begin) from why
            begin += len(word)
            if frame.prefixes and _is_discarded(frame.prefixes):
                continue
            if len(self._stack) > 1:
                frame.items.append(value)
            else:
                yield self._cursor.record_at(begin), value

    def _other(self, kind: int, word: str, begin: int) -> Any:  # noqa: ANN401
        if kind == _STRING:
            self._strings.add(string := self._string(word, begin) if "\\" in word else word)
            return self._mark + string
        if kind == _CHARACTER:
            name = word[1:]
            is_code = re.fullmatch("u[0-9a-fA-F]{4}", name)
            character = chr(int(name[1:], 16)) if is_code else _CHARACTERS.get(name, name)
            if len(character) > 1:
                raise self._error(f"unknown character {word}", begin)
            self._atoms.words.add(character)
            return character
        if kind == _NUMBER and word in _SYMBOLIC:
            return _SYMBOLIC[word]
        if word == '"':
            raise self._error("a string is never closed", begin, NeedsRest)
        form = self._text[begin : begin + _SHOWN].partition("\n")[0]
        raise self._error(f"found {form} where a value was expected; write nil or a string", begin)

    def _string(self, body: str, begin: int) -> str:
        def character(match: re.Match[str]) -> str:
            escape = match[1]
            if len(escape) > 1:
                return chr(int(escape[1:], 16))
            if escape not in _ESCAPED:
                raise self._error(f"unknown escape \\{escape} in a string", begin)
            return _ESCAPED[escape]

        return _ESCAPE.sub(character, body)

    def _error(
        self, message: str, offset: int, kind: type[HistoryError] = HistoryError
    ) -> HistoryError:
        return kind(f"EDN: {message}", self._cursor.error_at(offset), self._source)


def _is_discarded(prefixes: list[str]) -> bool:
    """Apply the prefixes of a value, and return True if one discards it, as `#_` does.

    `^` also discards the next value, which is the metadata; the value after that is kept.
    """
    while prefixes:
        if prefixes.pop() in _DISCARDS:
            return True
    return False


def _qualified(key: Any, namespace: str) -> Any:  # noqa: ANN401
    """Add a map's namespace to one of its keys. A key such as `:_/a` has no namespace."""
    if not isinstance(key, str) or not key.startswith(":"):
        return key
    if "/" in key:
        return key.replace(":_/", ":", 1)
    return f":{namespace}/{key[1:]}"


class _Spelling(str):
    """A collection inside the key of a map, which must not be quoted as a string would be."""

    __slots__ = ()


def _spelling(bracket: str, collection: Any) -> str:  # noqa: ANN401
    """Return the same string for equal collections, whatever their order and spacing in the file."""

    def spelled(item: object) -> str:
        return item if isinstance(item, _Spelling) else write_one(item)

    if bracket == "{":
        pairs = sorted(f"{spelled(key)} {spelled(item)}" for key, item in collection.items())
        return f"{{{', '.join(pairs)}}}"
    items = " ".join(map(spelled, collection))
    return f"#{{{items}}}" if bracket == "#{" else f"[{items}]"  # a list equals a vector


def _sorted(items: list[Any]) -> list[Any]:
    """Give equal sets the same order: that of their elements if they have one, else of their spelling."""
    if set(map(type, items)) not in ({int}, {str}):
        items = sorted(items, key=_sort_key)  # also breaks ties, such as that of 1, 1.0 and true
    try:
        return sorted(items)
    except TypeError:
        return items


def _sort_key(value: object) -> str:
    """Like `repr`, but independent of the order of a map's entries."""
    if isinstance(value, dict):
        pairs = sorted(f"{key!r}: {_sort_key(item)}" for key, item in value.items())
        return f"{{{', '.join(pairs)}}}"
    return f"[{', '.join(map(_sort_key, value))}]" if isinstance(value, list) else repr(value)
