"""Suggest the name that a user has probably meant."""

from collections.abc import Iterable
lazy from difflib import get_close_matches


def closest(name: str, known: Iterable[str]) -> str | None:
    """Return the known name that is most like a misspelt one, or None if none is like it."""
    names = [*known]
    reordered = (each for each in names if sorted(each.split("-")) == sorted(name.split("-")))
    return next(reordered, None) or next(iter(get_close_matches(name, names, n=1)), None)


def suggestion(name: str, known: Iterable[str]) -> str:
    """Return "; did you mean NAME?" for the end of a message, or "" if no name is like this one."""
    meant = closest(name, known)
    return f"; did you mean {meant}?" if meant else ""
