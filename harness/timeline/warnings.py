"""Say what a history does not show about its faults and its times."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

lazy from gong.harness.formatting.plurals import times
lazy from gong.harness.formatting.text import name_text
lazy from gong.harness.timeline.bands import Mark
lazy from gong.harness.timeline.coverage import by_kind
lazy from gong.harness.timeline.results import Miss
lazy from gong.harness.timeline.timeline import Timeline
lazy from gong.harness.timeline.units import doubt_about_unit
lazy from gong.history import History
lazy from gong.history.errors import Dropped

_NAMES_MAX: Final = 8


def fault_warnings(history: History) -> Iterator[str]:
    """Yield a note for each kind of fault that did not happen, or during which nothing succeeded."""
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
    """Yield a note for each thing that gong could not interpret, and that the user can declare."""
    if doubt := doubt_about_unit(timeline.history, timeline.timings):
        yield doubt
    yield from _idle_actions(timeline)
    unknown = (mark.f for mark in timeline.unpaired if mark.is_unknown)
    if names := [*dict.fromkeys(unknown)]:
        yield (
            f"gong cannot tell whether these events begin or end a fault: {listed(names)}; pass "
            "--pair START=END for each fault, or --pair NAME if it is a single action"
        )


def routine_notes(timeline: Timeline) -> Iterator[str]:
    """Yield the notes that most histories of a format have, and that change no figure."""
    yield from (note for note in timeline.history.notes if not isinstance(note, Dropped))
    # Tests heal once more at their end, whether or not a fault is active.
    if not any(mark.is_healing and mark.miss is Miss.THREW for mark in timeline.unpaired):
        yield from _idle_healings(timeline)


def _idle_actions(timeline: Timeline) -> Iterator[str]:
    """Yield notes about the faults that did not happen, and the healings that ended nothing."""
    if faults := [mark for mark in timeline.unpaired if mark.miss and not mark.is_healing]:
        yield f"these actions do not count as faults: {_counted(faults)}"
    yield from _idle_healings(timeline)
    bands = timeline.annotations.bands
    if kinds := [*dict.fromkeys(band.kind for band in bands if band.is_unconfirmed)]:
        yield (
            f"the nemesis returned no result for these faults, so it may have done nothing: "
            f"{listed(kinds)}; if they happened, name their actions with --pair START=END in "
            "gong stats or gong report"
        )


def _idle_healings(timeline: Timeline) -> Iterator[str]:
    if healings := [mark for mark in timeline.unpaired if mark.is_healing]:
        yield f"these healings ended nothing: {_counted(healings)}"


def _counted(marks: Sequence[Mark]) -> str:
    counts = Counter(f"{mark.f} {mark.miss or 'matched no fault'}" for mark in marks)
    return listed([f"{what} {times(count)}" for what, count in counts.items()])


def listed(names: Sequence[str]) -> str:
    """Join the first few names."""
    return ", ".join(map(name_text, names[:_NAMES_MAX])) + (", …" if names[_NAMES_MAX:] else "")
