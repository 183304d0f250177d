"""Generalize the replies of one kind to a regular expression.

A pattern that is too wide takes an error for a result. One that is too narrow rejects all replies once the
term or the leader has changed. Words therefore stay as they are, and numbers may vary, except status codes.
"""

import re
from collections import defaultdict
from collections.abc import Collection, Sequence
from typing import Final

VALUE: Final = r"v\d[\w;]*"
"""The values that the workload `kv` writes. No one-word error looks like this."""
_INTEGER: Final = r"1(\d+)"
"""Such a value as `{value.int}`, with a group for its number."""
_TRIAL_VALUE: Final = re.compile(r"(v70\d{5}|(?<!\d)170\d{5}(?!\d))")
_WORD: Final = re.compile(r"(\[[^\[\]{}]*\d[^\[\]{}]*\]|\w+(?:[.-]\w+)*)")
"""A list of nodes, whose length may vary, counts as one word. So do addresses, dates and UUIDs."""
_BEFORE_STATUS: Final = re.compile(
    r"^\W*$|^\d{3} \W*$|(code|status|err|error|errno|ok|success|result|ret|found)\W*[:=]\W*$",
    re.IGNORECASE,
)
_ANY_ERROR: Final = re.compile(r"5\d\d$|5\d\d .*Internal Server Error|50[234]", re.DOTALL)
_REFUSAL: Final = re.compile(r"(?i)^(3\d\d|421|50[234])\b|(not|no)[ _-]?(the |a )?leader|redirect")
_RANDOM_MIN: Final = 4
"""A word is an identifier if it has this many forms."""


def trial_value(number: int) -> str:
    """Return a value that `pattern_of` recognizes in a reply."""
    return f"v{7_000_000 + number}"


def pattern_of(
    replies: Sequence[str], *, values: Sequence[str] = (), refusals: Collection[str] = ()
) -> str:
    """Return a pattern that matches the replies and, if possible, none of the refusals.

    `values` has the value in each reply to a read. The last group that matches then captures it.
    """
    forms = defaultdict[tuple[int | None, tuple[str, ...]], list[list[str]]](list)
    for number, reply in enumerate(replies):
        pieces = _split(reply)
        place = pieces.index(values[number]) if values else None
        forms[place, tuple(pieces[::2])].append(pieces)
    return "|".join(_form(rows, place, refusals) for (place, _), rows in forms.items())


def matches_any(pattern: str, replies: Collection[str]) -> bool:
    """Return whether the pattern matches the whole of one of the replies."""
    return any(re.fullmatch(pattern, reply) for reply in replies)


def may_be_any_error(reply: str) -> bool:
    """Return whether an HTTP server or a proxy gives this reply whatever has gone wrong."""
    return _ANY_ERROR.match(reply) is not None


def is_refusal(reply: str) -> bool:
    """Return whether the reply sends the client to another node, and so says nothing about its key."""
    return _REFUSAL.search(reply) is not None


def _split(reply: str) -> list[str]:
    """Return a list with punctuation at the even indices, and words at the odd ones."""
    pieces = []
    for index, piece in enumerate(_TRIAL_VALUE.split(reply)):
        pieces += [piece] if index % 2 else _WORD.split(piece)
    return pieces


def _form(rows: list[list[str]], place_of_value: int | None, refusals: Collection[str]) -> str:
    """Return the pattern of replies that have the same punctuation."""
    columns = [sorted(set(column)) for column in zip(*rows, strict=True)]
    parts = []
    for index, words in enumerate(columns):
        if index == place_of_value:
            parts.append(_INTEGER if words[0].isdecimal() else f"({VALUE})")
        elif _is_status(words, before="".join(rows[0][:index])):
            parts.append(_one_of(words))
        else:
            parts.append(_one_of([_widened(word, forms=len(words)) for word in words]))
    # A number is a flag if only the successes or only the refusals have 0 there.
    for index, words in enumerate(columns):
        if parts[index] == r"\d+" and matches_any("".join(parts), refusals):
            narrowed = parts.copy()
            narrowed[index] = "0" if words == ["0"] else r"[1-9]\d*"
            if not matches_any("".join(narrowed), refusals):
                parts = narrowed
    return "".join(parts)


def _is_status(words: Sequence[str], *, before: str) -> bool:
    # Two codes may both mean success, as 200 and 201 do.
    is_code = len(words) <= 2 and all(map(str.isdigit, words))
    return is_code and _BEFORE_STATUS.search(before) is not None


def _widened(word: str, *, forms: int) -> str:
    if word.isdecimal():
        return r"\d+"
    if _TRIAL_VALUE.fullmatch(word):
        return VALUE
    if re.search(r"\d", word):
        return r"\[.+\]" if word.startswith("[") else r"[\w.-]*\d[\w.-]*"
    if forms >= _RANDOM_MIN:
        return r"[\w.-]+"
    return escaped(word)


def escaped(text: str) -> str:
    """Return a pattern for this text. `re.escape` would also escape spaces, which is hard to read."""
    return re.sub(r"[\\.^$*+?{}\[\]|()]", r"\\\g<0>", text).replace("\n", r"\n")


def _one_of(patterns: Sequence[str]) -> str:
    distinct = list(dict.fromkeys(patterns))
    return distinct[0] if len(distinct) == 1 else f"(?:{'|'.join(distinct)})"
