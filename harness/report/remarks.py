"""Collect what is shown next to a verdict, so that the terminal, reports and suites agree."""

import re
import shlex
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final, Literal, NamedTuple

from gong.findings import Column
from gong.harness.formatting.text import quoting, visible_lines

Label = Literal["also failed", "doubt", "warning", "to accept", "not tested", "note"]
"""In the order in which they are shown."""
_DOUBTS: Final = ("suspect", "inconclusive")
"""The levels of the findings that leave a run undecided, although its evidence is valid."""
_LISTED_MAX: Final = 5
_OF_TRACEBACK: Final = re.compile(r'(?m)^ +(File ".*", line \d+|[\w.]+(?:Error|Exception)\b)')


class Remark(NamedTuple):
    """One statement next to a verdict. Any lines after the first quote a log."""

    label: Label
    text: str

    def __str__(self) -> str:
        return f"{self.label}: {self.text}"


def remarks_of(result: Mapping[str, Any], *, is_brief: bool = False) -> list[Remark]:
    """Return the remarks of a run's result, starting with the most serious.

    With `is_brief`, a long list of a stack's untested faults only counts the targets of each kind.
    """
    listed = _by_kind if is_brief else ", ".join
    skipped: dict[str, list[str]] = {}
    for kind, why in result.get("faults_skipped", {}).items():
        skipped.setdefault(why, []).append(kind)
    # Releases up to 0.10.0 have stored warnings with a pass.
    doubt: Label = "warning" if result.get("outcome") == "passed" else "doubt"
    found = [
        *(Remark("also failed", each) for each in _other_failures(result)),
        *(Remark(doubt, each) for each in result.get("warnings", ())),
        *(Remark("to accept", each) for each in _how_to_accept(result)),
        *(Remark("not tested", f"{listed(kinds)}: {why}") for why, kinds in skipped.items()),
        *(Remark("note", each) for each in result.get("notes", ())),
    ]
    texts = _tracebacks_once([str(text) for _, text in found], result.get("reason") or "")
    shown = (Remark(r.label, visible_lines(text)) for r, text in zip(found, texts, strict=True))
    return list(dict.fromkeys(shown))


def _tracebacks_once(texts: Sequence[str], reason: str) -> Iterator[str]:
    """Leave out each quoted traceback that another node's log has already shown."""
    seen = {tuple(_OF_TRACEBACK.findall(reason))}
    for text in texts:
        gist = tuple(_OF_TRACEBACK.findall(text))
        is_repeated = gist in seen and any(each.startswith("File") for each in gist)
        yield f"{text.splitlines()[0]} the same traceback" if is_repeated else text
        seen.add(gist)


def _how_to_accept(result: Mapping[str, Any]) -> Iterator[str]:
    """Yield the declaration that accepts the findings which have decided the outcome."""
    found = [
        each for each in result.get("findings", ()) if each["level"] not in {"note", "warning"}
    ]
    deciding = ("failure",) if result.get("outcome") == "failed" else _DOUBTS
    if not found or found[0]["level"] not in deciding:
        return
    names = dict.fromkeys(each["kind"] for each in found if each["level"] in deciding)
    if Column.RUN.kinds.issuperset(names):
        yield f"if you expect this, pass --known-failure {shlex.quote(','.join(names))}"


def _by_kind(faults: Sequence[str]) -> str:
    groups: dict[str, list[str]] = {}
    for name in faults:
        kind, colon, _ = name.partition(":")
        is_counted = colon and "@" not in name and len(faults) > _LISTED_MAX
        groups.setdefault(kind + colon if is_counted else name, []).append(name)
    return ", ".join(
        names[0] if len(names) == 1 else f"{kind[:-1]} on {len(names)} targets"
        for kind, names in groups.items()
    )


def _other_failures(result: Mapping[str, Any]) -> Iterator[str]:
    """Yield the failures that the headline lacks, without quoting the same log lines twice."""
    found, reason = result.get("findings", ()), result.get("reason") or ""
    quotes = {each["text"]: each.get("quotes", {}).items() for each in found}
    shown = {quote for text in quotes if text in reason for quote in quotes[text]}
    for failure in result.get("failures", ()):
        if failure not in reason:
            repeated = [words for log, words in quotes.get(failure, ()) if (log, words) in shown]
            yield failure.removesuffix(quoting(repeated[0])) if repeated else failure
            shown.update(quotes.get(failure, ()))
