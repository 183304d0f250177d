"""Say what a history does not show about its faults and its times."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from gong.harness.formatting.plurals import times
from gong.harness.formatting.text import name_text
from gong.harness.timeline.coverage import by_kind
from gong.harness.timeline.timeline import Timeline
from gong.harness.timeline.units import doubt_about_unit
from gong.history import History

_NAMES_MAX: Final = 8


def fault_warnings(history: History) -> Iterator[str]:
    """Yield a warning for each kind of fault that did not happen, or during which nothing succeeded."""
    timeline = Timeline(history)
    yield from _idle_actions(timeline)
    for kind, faults in by_kind(timeline.coverage).items():
        if not any(each.reads or each.writes for each in faults):
            fault = "the fault" if kind == "fault" else f'the fault "{kind}"'
            yield (
                f"no operation succeeded during {fault}, which the history marks "
                f"{times(len(faults))}, so the verdict says nothing about requests that are served "
                "during that fault"
            )


def doubts_about(timeline: Timeline) -> Iterator[str]:
    """Yield a warning for each thing that gong could not interpret, and that the user can declare."""
    if doubt := doubt_about_unit(timeline.history, timeline.timings):
        yield doubt
    yield from _idle_actions(timeline)
    unknown = (mark.f for mark in timeline.unpaired if mark.is_unknown)
    if names := [*dict.fromkeys(unknown)]:
        yield (
            f"gong cannot tell whether these events begin or end a fault: {listed(names)}; pass "
            "--pair START=END for each fault, or --pair NAME if it is a single action"
        )


def _idle_actions(timeline: Timeline) -> Iterator[str]:
    """Yield warnings about the faults that did not happen, and the healings that ended nothing."""
    faults, healings = Counter[str](), Counter[str]()
    for mark in timeline.unpaired:
        if mark.is_healing:
            healings[f"{mark.f} {mark.miss or 'matched no fault'}"] += 1
        elif mark.miss:
            faults[f"{mark.f} {mark.miss}"] += 1
    for counts, headline in (
        (faults, "these actions do not count as faults"),
        (healings, "these healings ended nothing"),
    ):
        if counts:
            yield f"{headline}: {listed([f'{what} {times(n)}' for what, n in counts.items()])}"
    bands = timeline.annotations.bands
    if kinds := [*dict.fromkeys(band.kind for band in bands if band.is_unconfirmed)]:
        yield (
            f"the nemesis returned no result for these faults, so it may have done nothing: "
            f"{listed(kinds)}; if they happened, name their actions with --pair START=END in "
            "gong stats or gong report"
        )


def listed(names: Sequence[str]) -> str:
    """Join the first few names."""
    return ", ".join(map(name_text, names[:_NAMES_MAX])) + (", …" if names[_NAMES_MAX:] else "")
