"""Tell whether the words of an error concern the data, or only the way to it.

"Key not found" and "host not found" differ in their subject, which is the word next to the phrase. No list
has all names for data, so "order not found" counts too. That cannot convict a system: it only makes gong
check whether the absence would be a violation, and then ask the user.
"""

import re
from collections.abc import Iterable
from functools import cache, lru_cache
from typing import Final, NamedTuple


class Phrases(NamedTuple):
    """Patterns for the words of an error, which are in lower case and have spaces between them."""

    clear: str
    vague: str
    """These are common in other errors. They count only alone, or with a word for data."""


NOT_FOUND: Final = Phrases(
    r"not ?found|no ?such|(does ?n ?o?t|not) ?exists?|not ?present|\bno ?key\b"
    # ZooKeeper's NoNode is an absence, but "no node available" is not.
    r"|\bno ?node(?= ?(exception|error|for /|\||$))",
    r"missing|absent|^404$",
)

_DATA: Final = frozenset({
    "key", "value", "row", "record", "document", "object", "blob", "entry", "entity", "data",
    "item", "element", "member", "message", "job", "queue", "stack", "heap", "list", "deque",
    "set", "collection",
})  # fmt: skip
_WAYS: Final = frozenset({
    "host", "hostname", "address", "port", "network", "interface", "device", "route", "endpoint",
    "server", "service", "upstream", "backend", "broker", "cluster", "container", "pod", "process",
    "leader", "master", "primary", "coordinator", "peer", "replica", "quorum", "region", "shard",
    "tablet", "slot", "session", "channel", "pool", "reply", "response", "received", "request",
    "header", "certificate", "credential", "token", "command", "method", "handler", "module",
    "class", "driver", "script",
})  # fmt: skip
"""A correct system lacks these during a fault, or a client lacks them before it asks for any data."""
_CONNECTING: Final = frozenset(
    {"connect", "connecting", "connection", "dial", "socket", "sock", "getaddrinfo", "enotfound"}
)
"""Anywhere in an error, these say that the request has not reached the server."""
_FILLERS: Final = frozenset(
    {"is", "are", "was", "were", "a", "an", "the", "err", "error", "exception"}
)

_WORD: Final = r"[A-Z]+(?![a-z])\d*|[A-Z]?[a-z]+\d*|\d+|/|[:;,.=()\[\]{}\n]"
_NO_FILE: Final = r"(?i)no such file or directory( \(os error 2\))?"


@lru_cache(maxsize=1024)
def concerns_data(error: str, phrases: Phrases) -> bool:
    """Whether the error has one of the phrases, and says it about the data."""
    text = " ".join(w if w.isalnum() or w == "/" else "|" for w in _compiled(_WORD).findall(error))
    text = text.lower().strip("| ")
    for found in _compiled(f"(?P<clear>{phrases.clear})|{phrases.vague}").finditer(text):
        before, after = text[: found.start()].split(), text[found.end() :].split()
        subjects = {_subject(reversed(before)), _subject(after)} - {""}
        if subjects & _DATA:
            return True
        words = {*text.split()}
        if subjects & _WAYS or words & _CONNECTING or _lacks_unnamed_file(error):
            continue
        if found["clear"] or not subjects or words & _DATA:
            return True
    return False


def _subject(words: Iterable[str]) -> str:
    """Return the first word that is no filler and no name such as n1, or "" if the clause ends first."""
    word = next((w for w in words if w not in _FILLERS and not w[-1].isdigit()), "|")
    if word in ("|", "/"):
        return ""
    return word if word in _WAYS else word.removesuffix("s")


def _lacks_unnamed_file(error: str) -> bool:
    """A call that opens a file reports its name. Python and Rust report none for a missing socket."""
    rest, count = _compiled(_NO_FILE).subn("", error)
    return count > 0 and _compiled(r"[/'\"]|\bopen\b").search(rest) is None


_compiled: Final = cache(re.compile)
