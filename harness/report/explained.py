"""The parts of a run's report that tell how its failure came about."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from math import floor, log10, sqrt
from pathlib import Path
from typing import Annotated, Any, Final, Literal, NamedTuple

from msgspec import Meta, Struct

from gong.harness.diagnosis.cause import cause_of
from gong.harness.diagnosis.failure import Failure, locate_failure
from gong.harness.diagnosis.sequence import RequestStory, request_story
from gong.harness.diagnosis.story import Story, origin_of, story_between, story_of
from gong.harness.files.stored_json import read_json
from gong.harness.formatting.plurals import count_of
from gong.harness.formatting.text import visible
from gong.harness.timeline.faults import faults_of
from gong.harness.virtual.supervisor import START
from gong.history import History
from gong.history.analysis import NS_PER_S

BRANCHES: Final = "branches.json"
INEVITABLE, LIKELY = 1.0, 0.5
"""The shares of failing branches from which a failure is called so."""
_WINDOW_ROWS_MAX: Final = 30
_TOP, _BOTTOM = 10, 170
_EXPECTED: Final = "a run directory as gong writes it"

_Count = Annotated[int, Meta(ge=0, le=10**6)]
_Time = Annotated[float, Meta(ge=-1e9, le=1e9)]


class Moment(Struct, kw_only=True):
    """The branches from one moment."""

    at_s: _Time
    """The moment, counted from the first request."""
    branches: _Count = 0
    """The number of branches that repeated the run up to the moment."""
    failed: _Count = 0
    """How many of them failed in the same way as the run."""
    failed_otherwise: _Count = 0
    diverged: _Count = 0
    """The number of further branches, which differed too early or broke, and do not count."""

    @property
    def share(self) -> float:
        """The share of the branches that failed in the same way."""
        return self.failed / max(self.branches, 1)

    def __str__(self) -> str:
        return f"{self.failed} of {count_of(self.branches, 'branch', 'branches')}"


class Branching(Struct, kw_only=True):
    """The contents of `branches.json`."""

    anomaly: str
    end_s: _Time
    """When the run was seen to fail, or else its end."""
    moments: Annotated[list[Moment], Meta(max_length=1000)] = []
    """The moments in ascending order."""
    stopped_by: Literal["budget", "interrupt", "divergence"] | None = "interrupt"

    def rise(self, share: float) -> tuple[Moment | None, Moment | None]:
        """Return the last moment with a lower share, and the moment after it."""
        measured = [each for each in self.moments if each.branches]
        low = next((each for each in reversed(measured) if each.share < share), None)
        return low, next((each for each in measured if low is None or each.at_s > low.at_s), None)

    def windows(self) -> list[tuple[str, Moment, Moment]]:
        """Return the moments between which the failure became likely, and inevitable."""
        rises = {"likely": self.rise(LIKELY), "inevitable": self.rise(INEVITABLE)}
        if rises["likely"] == rises["inevitable"]:
            del rises["likely"]
        return [(word, low, high) for word, (low, high) in rises.items() if low and high]

    def sentences(self) -> list[str]:
        """Say what the branches have shown."""
        said = [
            f"The failure became {word} between {low.at_s:.3f} s and {high.at_s:.3f} s: it "
            f"occurred in {low} from the first moment, and in {high.failed} of {high.branches} "
            "from the second."
            for word, low, high in self.windows()
        ]
        last, first = self.rise(INEVITABLE)
        if not (last or first):
            said.append("No branch was completed.")
        elif first and not last:
            said.append(
                f"The failure was inevitable from the start: {first} from {first.at_s:.3f} s "
                "failed in the same way, so it needs no particular schedule."
            )
        elif last and not first:
            said.append(
                f"The failure was not inevitable at {last.at_s:.3f} s, the last moment that was "
                f"tried: {last} failed in the same way."
            )
        endings = {
            "budget": "The budget ran out, so the search is incomplete.",
            "interrupt": "The search was interrupted.",
            "divergence": "The search ended because branches did not repeat the run up to their "
            "moment. `gong replay` says what has changed.",
        }
        return [*said, *([endings[self.stopped_by]] if self.stopped_by else [])]


class _Dot(NamedTuple):
    x: float
    y: float
    radius: float
    title: str


class _Span(NamedTuple):
    x: float
    width: float
    style: str
    title: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Plot:
    """The shares over time. Horizontal positions are percentages, so that it fits any screen."""

    dots: Sequence[_Dot]
    spans: Sequence[_Span]
    ticks: Sequence[tuple[float, str]]
    levels: Sequence[tuple[float, str]]
    top: int = _TOP
    bottom: int = _BOTTOM


@dataclass(frozen=True, slots=True, kw_only=True)
class Explained:
    """The variables of the templates `sequence.html` and `explained.html`."""

    requests: RequestStory | None = None
    cause: str | None = None
    moments: Sequence[float] = ()
    """When the failure came about, unless the operations of its counterexample show that."""
    shrunk_from: str = ""
    story: Story | None = None
    branching: Branching | None = None
    plot: Plot | None = None
    windows: Sequence[tuple[str, Story]] = ()


class _Shrunk(Struct):
    shrunk_from: str | None = None


def read_explained(run: Path, history: History, judged: Mapping[str, Any]) -> Explained:
    """Return what is known about a failed run. Raises InputError."""
    changes, branches = run / "virtual-time" / "changes.json", run / BRANCHES
    source = read_json(changes, _Shrunk, expected=_EXPECTED).shrunk_from if changes.exists() else ""
    found = read_json(branches, Branching, expected=_EXPECTED) if branches.exists() else None
    requests = request_story(run, history, judged)
    if judged.get("outcome") != "failed":
        return Explained(requests=requests)
    failure, origin = locate_failure(run, history, judged), origin_of(history) or START
    moments = requests.moments if requests else ()
    if failure.time is not None and not failure.operations:
        moments = [failure.time]
    return Explained(
        requests=requests,
        cause=cause_of(run, history, judged, requests),
        moments=moments,
        shrunk_from=visible(source or ""),
        story=story_of(run, history, failure, origin=origin) if source else None,
        branching=found,
        plot=_plot(found, history, origin) if found else None,
        windows=window_stories(run, history, failure, found, _WINDOW_ROWS_MAX) if found else (),
    )


def window_stories(
    run: Path, history: History, failure: Failure, found: Branching, rows: int
) -> list[tuple[str, Story]]:
    """Return a title and the events for each period in which the share of failures rose."""
    origin = origin_of(history) or START
    return [
        (
            f"From {low.at_s:.3f} s to {high.at_s:.3f} s, when it became {word}",
            story_between(run, history, failure, *period, origin=origin, rows=rows),
        )
        for word, low, high in found.windows()
        for period in [[origin + round(each.at_s * NS_PER_S) for each in (low, high)]]
    ]


def _plot(found: Branching, history: History, origin: int) -> Plot:
    end_s = max(0.001, found.end_s, *(each.at_s for each in found.moments))

    def x(time_s: float) -> float:
        return round(100 * min(max(time_s / end_s, 0), 1), 2)

    def y(share: float) -> float:
        return round(_BOTTOM - share * (_BOTTOM - _TOP), 1)

    periods = [
        ((each.start - origin) / NS_PER_S, (each.end - origin) / NS_PER_S, "fault", str(each))
        for each in faults_of(history)
    ]
    periods += [
        (low.at_s, high.at_s, "jump", "The failure became inevitable here.")
        for word, low, high in found.windows()
        if word == "inevitable"
    ]
    unit = 10 ** floor(log10(end_s / 5))
    step = next(unit * factor for factor in (1, 2, 5, 10) if end_s / (unit * factor) < 6)
    return Plot(
        dots=[
            _Dot(x(m.at_s), y(m.share), min(2 + sqrt(m.branches), 8), f"{m.at_s:.3f} s: {m}")
            for m in found.moments
            if m.branches
        ],
        spans=[
            _Span(x(begin), round(max(x(end) - x(begin), 0.2), 2), style, visible(title))
            for begin, end, style, title in periods
            if begin <= end_s
        ],
        ticks=[(x(n * step), f"{n * step:g} s") for n in range(int(end_s / step) + 1)],
        levels=[(y(share), f"{share:.0%}") for share in (0, 0.5, 1)],
    )
