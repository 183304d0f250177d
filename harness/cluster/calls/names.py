"""Name a request by its first words, without knowing its protocol unless that is AMQP.

Requests that differ only in numbers, identifiers and quoted strings get the same name, so a service
makes tens of distinct calls and not thousands. A wrong name only makes gong try a call too seldom
or too often. It never changes the bytes that are relayed.
"""

import re
from collections import Counter
from functools import lru_cache
from typing import Final, NamedTuple

from gong.harness.cluster.calls.amqp_names import GREETING, amqp_words

ENCRYPTED: Final = "encrypted data"
BINARY: Final = "binary data"
CUT: Final = "…"
_BYTES_MAX: Final = 512
_WORDS_MAX: Final = 8
_LENGTH_MAX: Final = 100
_STATEMENTS_MAX: Final = 512
_POSITION_MAX: Final = 4
_FIRST_WORDS_MAX: Final = 40
_NEXT_WORDS_MAX: Final = 12
"""Further words in one position are probably data, such as the names of customers."""
_RECURRENCES: Final = 8
_RECURRING_MAX: Final = 48
"""A further word that keeps recurring is probably a name, such as that of a route or a queue."""
_BEFORE_VALUES: Final = re.compile(
    r"(?i)(?:# )?(?:insert|update|delete from|select|replace|merge|with|call)\b"
    r"(?!.*\bvalues\b)[^=/]*"
)
"""In this part of a SQL statement, all words are names of tables and columns."""
_TABLES_MAX: Final = 300
_PREFIXES_MAX: Final = 4000

_HEADER: Final = re.compile(rb"\A.\0\0..", re.DOTALL)
"""A type and a length, in either order. A byte of the length may happen to be a letter."""
_TLS_HANDSHAKE: Final = re.compile(rb"\x16\x03[\x00-\x04]..\x01", re.DOTALL)
_TEXT: Final = re.compile(rb"(?:[ -~\t]|(?<!\r)\n){2,}")
"""A line of a text protocol, or a string in a binary one. SQL may span several lines."""
_HANDLE: Final = re.compile(r"(?=.*[A-Za-z_])(?=.*\d)\w+|_\w+")
"""The name of a prepared statement, such as `S_1`, or `__asyncpg_stmt_a__` in hexadecimal."""
_QUOTED: Final = re.compile(r"'[^']*(?:'|$)")
_IDENTIFIER: Final = re.compile(
    r"""
    \b[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}\b                  # a UUID
    | [A-Za-z]*\d[A-Za-z\d]*                                      # anything with a digit
    | (?=[A-Za-z]{16})(?=[A-Z]*[a-z])(?:[a-z]*[A-Z]){6}[A-Za-z]*  # random letters
    """,
    re.VERBOSE,
)
SENSITIVE: Final = (
    r"pass(?:w|phrase|\b)|secret|token|api[_-]?key|authorization|credential|signature"
)
_SECRET: Final = re.compile(
    rf'((?i:{SENSITIVE})\w*(?:=|": ?"))[^\s&,"]*[A-Za-z][^\s&,"]*|(\bAUTH ).*[A-Za-z].*|\*{{4,}}'
)
"""Names are stored, and must stay the same if a secret, or the length of a masked one, changes."""
_REPEATED: Final = re.compile(r"#(?:[-_.:+/ ]#)+")
_WORD: Final = re.compile(r"[A-Za-z][A-Za-z_]+")
_PLAIN_WORD: Final = re.compile(r"[A-Z]{3}|[A-Za-z][a-z]{2}")
"""Two letters in a row are common in binary numbers, so they do not begin a name."""
_FRAMING: Final = re.compile(rb"(?m) HTTP/\d\.\d\r$|^[A-Za-z][\w-]*: .*\r$|[$*]\d+")
"""The version and the headers of HTTP, the lengths of Redis, and the placeholders of SQL."""
_ID: Final = re.compile(rb"\w[\w-]*(?:\.\d+)*")
"""The fraction of a timestamp is not an ID of its own."""
_IDS_MAX: Final = 16
_ID_LENGTH_MAX: Final = 40


class Name(NamedTuple):
    """The name of a request."""

    words: str
    """Its first words, or `BINARY` or `ENCRYPTED`."""
    after: str = ""
    """The words of an earlier request on the connection, if its own say too little."""
    position: int = 0
    """For a request without words, the number of requests since that one."""

    def __str__(self) -> str:
        text = self.words if self.words in {BINARY, ENCRYPTED} else f'"{self.words}"'
        if self.position > 1:
            return f'{text} (request {self.position} after "{self.after}")'
        return f'{text} (following "{self.after}")' if self.after else text


class Namer:
    """Names the requests of one connection, in their order."""

    def __init__(self) -> None:
        self._is_encrypted = self._is_amqp = False
        self._statements: dict[str, str] = {}
        self._previous = ""
        self._position = 0

    def name(self, request: bytes) -> Name:
        """Return the name of the request that begins with these bytes."""
        self._is_encrypted |= bool(_TLS_HANDSHAKE.match(request))
        if self._is_encrypted:
            return Name(ENCRYPTED)
        if not (words := self._words(request)):
            self._position = min(self._position + 1, _POSITION_MAX)
            return Name(BINARY, self._previous, self._position if self._previous else 0)
        previous, self._previous, self._position = self._previous, words, 0
        # All transactions end with the same word, but only some of them change anything.
        return Name(words, previous if _WORD.fullmatch(words) else "")

    def _words(self, request: bytes) -> str:
        self._is_amqp |= request.startswith(GREETING)
        if self._is_amqp:
            return _first_words(amqp_words(request))
        texts = [text.decode() for text in _TEXT.findall(_HEADER.sub(b"", request[:_BYTES_MAX]))]
        if not (texts and _HANDLE.fullmatch(handle := texts[0])):
            return _first_words(*texts)
        if handle in self._statements:
            return self._statements[handle]
        words = _first_words(*texts[1:])
        if len(self._statements) == _STATEMENTS_MAX:
            del self._statements[next(iter(self._statements))]
        self._statements[handle] = words
        return words and f"# {words}"  # to prepare a statement is not to execute it


def is_http(request: bytes | bytearray) -> bool:
    """Return whether these are the first bytes of a request in HTTP/1."""
    return bool(re.match(rb"[A-Z]+ \S+ HTTP/1\.[01]\r\n", request))


def ids_in(request: bytes) -> list[str]:
    """Return the first words of a request that contain a digit, such as the ID of an order."""
    texts = _TEXT.findall(_FRAMING.sub(b"", _HEADER.sub(b"", request)).replace(b"\r\n", b" "))
    words = dict.fromkeys(word.decode() for text in texts for word in _ID.findall(text))
    ids = [each for each in words if len(each) <= _ID_LENGTH_MAX and re.search(r"\d", each)]
    return ids[:_IDS_MAX]


@lru_cache(maxsize=256)  # most calls are those of workers that poll
def _first_words(*texts: str) -> str:
    """Join texts until they have two words, and keep the first few of those."""
    joined = ""
    for text in texts:
        general = _IDENTIFIER.sub("#", _QUOTED.sub("?", text))
        is_argument = joined and (text[0].isalnum() or _WORD.search(general))
        if is_argument or _PLAIN_WORD.search(general):  # the rest is framing
            joined = _REPEATED.sub("#", " ".join(f"{joined} {general}".split()))
            if len(_WORD.findall(joined)) > 1:
                break
    joined = _SECRET.sub(r"\1\2#", joined)
    ends = [word.end() for word in _WORD.finditer(joined)]
    end = min([_LENGTH_MAX, *ends[_WORDS_MAX - 1 :]])
    return joined if end >= len(joined) else joined[:end] + CUT


class Vocabulary:
    """Bounds the names of one link, by cutting a name off where too many words have occurred."""

    def __init__(self) -> None:
        self._following: dict[str, set[str]] = {}
        self._refused: Counter[str] = Counter()
        self._whole: set[str] = set()
        """The words that have been kept in full, and therefore always will be."""

    def bounded(self, name: Name) -> Name:
        """Return the name, or the part of it that the link still has room for."""
        if name.words in {BINARY, ENCRYPTED}:
            return name._replace(after=self._cut(name.after))
        return name._replace(words=self._cut(name.words), after=self._cut(name.after))

    def _cut(self, words: str) -> str:
        if words in self._whole:
            return words
        start = 0
        # What follows the last word can vary too, such as the length of a list of numbers.
        for end in sorted({len(words), *(word.end() for word in _WORD.finditer(words))}):
            known, step = self._following.get(words[:start], set()), words[start:end]
            if step not in known:
                if not self._has_room(words[:end], len(known), is_first=not start):
                    return words[:start] + CUT
                self._following[words[:start]] = known | {step}
            start = end
        self._whole.add(words)
        return words

    def _has_room(self, words: str, alternatives: int, *, is_first: bool) -> bool:
        """Return whether to keep the last of these words, which has not been kept before."""
        if len(self._following) >= _PREFIXES_MAX or alternatives >= _TABLES_MAX:
            return False
        limit = _FIRST_WORDS_MAX if is_first else _NEXT_WORDS_MAX
        if alternatives < limit or _BEFORE_VALUES.fullmatch(words):
            return True
        if len(self._refused) >= _PREFIXES_MAX:
            self._refused.clear()
        self._refused[words] += 1
        return self._refused[words] >= _RECURRENCES and alternatives < _RECURRING_MAX
