"""The space-time diagram of a simulated run, as an HTML page or as text."""

from pathlib import Path
from typing import Any, Final

from gong.harness.formatting.text import visible
from gong.harness.report.assembly import write_page
from gong.harness.report.diagram import Dot, event_columns, render_diagram
from gong.harness.store.simulation.showing.columns import lines
from gong.harness.store.simulation.showing.story import Story
from gong.harness.store.simulation.showing.words import (
    fault_text,
    moment_text,
    time_text,
    world_text,
)
from gong.harness.store.simulation.worlds.world import FIRST_CLIENT, Fault, Kind

_LASTS_NOT: Final = frozenset(
    {Kind.FAIL_FSYNC, Kind.FAIL_READ, Kind.FLIP_BIT, Kind.CLOCK_STEP, Kind.CRASH_AT_FAILPOINT}
)
"""Instantaneous faults. Their consequences appear as events."""

_CONCERNS_ALL: Final = frozenset(
    {
        Kind.RING,
        Kind.CUT_LEADERS,
        Kind.STRAND_LEADER,
        Kind.SUSPEND_LEADER,
        Kind.USURP_LEADER,
        Kind.TURN_BACK,
    }
)
"""Faults whose targets are determined only when they happen."""


def write_diagram(path: Path, story: Story) -> None:
    """Write an HTML page if `path` ends in `.html`, and text otherwise.

    Raises:
        ReportError: `path` cannot be written.
    """
    if path.suffix.lower() == ".html":
        write_page(path, page(story))
    else:
        write_page(path, "\n".join(lines(story)) + "\n")


def page(story: Story) -> str:
    """Render the HTML page."""
    world, outcome = story.outcome.world, story.outcome
    size, always, *_ = world_text(world)
    failure = outcome.failure
    sentence = failure.what if failure else outcome.undecided or size
    return render_diagram(
        data(story),
        kind="a simulated run",
        title=visible(story.title),
        mood="bad" if failure else "unsure" if outcome.undecided else "good",
        word=_word(story),
        sentence="\n".join(map(visible, sentence.split("\n"))),
        command=visible(story.command),
        note=visible(story.note),
        moment=moment_text(story.moment) if story.moment else "",
        figures=_figures(story),
        always=always,
        faults=[
            {"at": fault.at, "time": time_text(fault.at), "words": fault_text(fault)}
            for fault in world.faults
        ],
    )


def data(story: Story) -> dict[str, Any]:
    """Return the data for the page's script: the events in columns, with a shared string table."""
    lanes = {host: place for place, host in enumerate(story.hosts)}
    dots = [
        Dot(
            at=event.at,
            host=event.host,
            kind=event.kind,
            message=event.message,
            peer=event.peer,
            type=story.type_of(event),
            label=story.words(event),
            detail=event.detail or event.text,
        )
        for event in story.events
    ]
    failure = story.outcome.failure
    return {
        **event_columns(story.hosts, dots),
        "faults": [_band(fault, story, lanes) for fault in story.outcome.world.faults],
        "horizon": story.outcome.world.horizon,
        "failure": {"at": failure.at, "words": visible(failure.rule)} if failure else None,
        "moment": _turning_point(story),
    }


def _turning_point(story: Story) -> list[int] | None:
    """Return the interval in which the failure became likely, or None if it always was."""
    moment = story.moment
    if moment is None or moment.is_the_beginning:
        return None
    return [moment.before.at, moment.after.at]


def _band(fault: Fault, story: Story, lanes: dict[str, int]) -> dict[str, Any]:
    """Return the lanes and the time span in which a fault is drawn."""
    kind = fault.kind
    targets = [fault.target]
    if kind in {Kind.CUT, Kind.CUT_BOTH}:
        targets.append(fault.other)
    elif kind in _CONCERNS_ALL:
        targets = list(range(1, story.outcome.world.replicas + 1))
    numbers = {_number(host): place for host, place in lanes.items() if host != "world"}
    end = fault.at if kind in _LASTS_NOT else max(fault.until, fault.at)
    return {
        "kind": kind.value,
        "lanes": [numbers[target] for target in targets if target in numbers],
        "start": fault.at,
        "end": end,
        "words": fault_text(fault),
        "isClient": fault.target >= FIRST_CLIENT,
    }


def _number(host: str) -> int:
    """Return the number in a host name, such as 3 for replica 3."""
    digits = "".join(character for character in host if character.isdigit())
    return int(digits) if digits else -1


def _word(story: Story) -> str:
    failure = story.outcome.failure
    if failure is not None:
        return f"{failure.kind.value}: {visible(failure.rule)}"
    return "Undecided" if story.outcome.undecided else "Nothing failed"


def _figures(story: Story) -> list[tuple[str, str]]:
    """Return the run's summary figures."""
    outcome = story.outcome
    return [
        ("virtual time", time_text(outcome.virtual)),
        ("events", f"{len(story.events):,}"),
        ("messages", f"{outcome.messages:,}"),
        ("crashes", f"{outcome.crashes:,}"),
        ("operations", f"{outcome.operations:,}"),
        ("trace", outcome.trace_hash[:12]),
    ]
