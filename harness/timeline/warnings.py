"""Say what a history does not show about its faults and its times."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from gong.harness.formatting.plurals import times
from gong.harness.formatting.text import name_text
from gong.harness.timeline.bands import Mark
from gong.harness.timeline.coverage import by_kind
from gong.harness.timeline.results import Miss
from gong.harness.timeline.timeline import Timeline
from gong.harness.timeline.units import doubt_about_unit
from gong.history import History
from gong.history.errors import MinorWarning

_NAMES_MAX: Final = 8


def fault_warnings(history: History) -> Iterator[str]:
    """Yield a warning for each kind of fault that did not happen, or during which nothing succeeded."""
    timeline = Timeline(history)
    yield from _idle_actions(timeline)
    for kind, faults in by_kind(timeline.coverage).items():
        if not any(each.reads or each.writes for each in faults):
            fault = "the fault" if kind == "fault" else f'the fault "{kind}"'
            yield MinorWarning(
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
    bands = timeline.annotations.bands
    if faults := [mark for mark in timeline.unpaired if mark.miss and not mark.is_healing]:
        warning = f"these actions do not count as faults: {_counted(faults)}"
        # A nemesis that draws its targets at random has nothing to do at times.
        is_routine = bands and not _any_threw(faults)
        yield MinorWarning(warning) if is_routine else warning
    if healings := [mark for mark in timeline.unpaired if mark.is_healing]:
        warning = f"these healings ended nothing: {_counted(healings)}"
        # Tests heal once more at their end, whether or not a fault is active.
        yield warning if _any_threw(healings) else MinorWarning(warning)
    if kinds := [*dict.fromkeys(band.kind for band in bands if band.is_unconfirmed)]:
        warning = (
            f"the nemesis returned no result for these faults, so it may have done nothing: "
            f"{listed(kinds)}; if they happened, name their actions with --pair START=END in "
            "gong stats or gong report"
        )
        yield warning if all(band.is_unconfirmed for band in bands) else MinorWarning(warning)


def _any_threw(marks: Sequence[Mark]) -> bool:
    return any(mark.miss is Miss.THREW for mark in marks)


def _counted(marks: Sequence[Mark]) -> str:
    counts = Counter(f"{mark.f} {mark.miss or 'matched no fault'}" for mark in marks)
    return listed([f"{what} {times(count)}" for what, count in counts.items()])


def listed(names: Sequence[str]) -> str:
    """Join the first few names."""
    return ", ".join(map(name_text, names[:_NAMES_MAX])) + (", …" if names[_NAMES_MAX:] else "")
