"""Build the report's verdict text and key figures from a history and its result."""

from collections import Counter
from collections.abc import Mapping
from dataclasses import asdict, dataclass, replace
from typing import Any, Final

from gong.harness.formatting.plurals import duration
from gong.harness.formatting.text import detail_text, visible, visible_lines
from gong.harness.report.latency import Series
from gong.harness.timeline.bands import Faults
from gong.harness.timeline.faults import faults_of
from gong.history.analysis import NS_PER_S, Counts, Timings, Unavailability, counts, latency
from gong.history.history import History


@dataclass(frozen=True, slots=True, kw_only=True)
class Verdict:
    """The verdict as the page displays it."""

    name: str
    word: str
    mood: str
    """`good`, `bad` or `unsure`. This selects the colour, the border and the icon."""
    sentence: str
    """The first line of an explanation that has steps, and otherwise the whole text."""
    steps: tuple[str, ...] = ()
    reason: str = ""
    summary: tuple[str, ...] = ()
    """What a model with a guarantee of its own found in addition to the verdict."""
    is_about_order: bool = True
    """Whether the guarantee is linearizability or one of its relatives."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Figure:
    """One key figure."""

    name: str
    value: str
    note: str = ""


UNNAMED: Final = "<unnamed>"
"""The stored name of a model that a command line cannot refer to, or of a test's invariants."""
OWN_MODEL: Final = "defined by the test"
"""What a page shows in place of that name."""

PROMISES: Final = {
    "linearizable": ("Linearizable", "at one moment between its call and its return"),
    "sequential": ("Sequentially consistent", "at one moment, in the order of its process"),
    "mdl": ("Multi-dispatch linearizable", "at one moment, in the order of its session"),
}


OBJECTS: Final = {
    "kv": "one key-value store",
    "cas-register": "one register with compare-and-set",
    "fifo-queue": "one first-in-first-out queue",
    "priority-queue": "one priority queue",
    "append-list": "one list per key",
    UNNAMED: "one instance of the test's own model",
}
"""The object that each model describes. Other models are described by their name."""


def read_verdict(judged: Mapping[str, Any], model: str) -> Verdict:
    """Describe the verdict in an object that `gong check --json` or `gong run --json` printed."""
    consistency = str(judged.get("violated") or judged.get("consistency") or "linearizable")
    if consistency in PROMISES:
        return _read_verdict(judged, model, *PROMISES[consistency])
    word = visible(consistency).capitalize()
    verdict = _read_verdict(judged, model, word, "")
    summary = judged.get("summary")
    lines = tuple(visible(str(line)) for line in summary) if isinstance(summary, list) else ()
    return replace(verdict, summary=lines, is_about_order=False)


def _read_verdict(judged: Mapping[str, Any], model: str, word: str, moment: str) -> Verdict:
    name = str(judged.get("verdict") or "undecided")
    reason = visible_lines(str(judged["reason"])) if judged.get("reason") else ""
    thing = OBJECTS.get(model, f"one {visible(model)}")
    if name == "linearizable" and not reason:
        return Verdict(
            name=name,
            word=word,
            mood="good",
            sentence=f"Every operation can be placed {moment} so that all results agree with "
            f"{thing} that executes them one at a time.",
        )
    if name == "valid" and not reason:
        sentence = f"The history has this guarantee of the model {visible(model)}."
        sentence = "The invariants hold." if model == UNNAMED else sentence
        return Verdict(name=name, word=word, mood="good", sentence=sentence)
    if name in ("not-linearizable", "invalid"):
        evidence = judged.get("counterexample")
        why, steps, closing = _explanation(evidence if isinstance(evidence, Mapping) else {})
        return Verdict(
            name=name,
            word=f"Not {word[0].lower()}{word[1:]}",
            mood="bad",
            sentence=why
            or reason
            or f"No order of the operations explains their results with {thing}.",
            steps=steps,
            reason=closing,
        )
    if name == "undecided" and judged.get("outcome") != "failed":
        return Verdict(
            name=name,
            word="Undecided",
            mood="unsure",
            sentence=f"Neither proved nor refuted: {reason or 'no reason was recorded'}",
        )
    is_stuck = "stuck" in {name, reason.lower()}
    return Verdict(
        name=name,
        word="Stuck" if is_stuck else "Failed",
        mood="bad",
        sentence="The cluster did not serve requests again after the last fault was healed."
        if is_stuck
        else reason or "The run did not pass.",
    )


def read_figures(
    history: History,
    timings: Timings,
    faults: Faults,
    judged: Mapping[str, Any],
    outages: Unavailability,
) -> list[Figure]:
    """Return the key figures, using the run's recorded values where it has them."""
    tally = counts(timings)
    figures = [
        Figure(
            name="operations",
            value=f"{tally.total:,}",
            note=f"{tally.ok:,} ok · {tally.fail:,} fail · {tally.unknown:,} unknown",
        )
    ]
    if history.has_times and tally.total:
        figures += _timed(timings, judged, outages, tally)
    figures += _faults(history, faults, judged)
    match judged.get("messages"):
        case {"servers": {"per_operation": int() | float() as messages}}:
            figures.append(
                Figure(
                    name="messages per operation", value=f"{messages:.1f}", note="between servers"
                )
            )
        case _:
            pass
    model = judged.get("model") or history.header.get("model")
    for name, value in (
        ("system", judged.get("system") or history.header.get("system")),
        ("model", OWN_MODEL if model == UNNAMED else model),
        ("seed", judged.get("seed", history.header.get("seed"))),
    ):
        if value is not None:
            figures.append(Figure(name=name, value=detail_text(value)))
    if isinstance(judged.get("engines"), Mapping):
        figures.append(
            Figure(
                name="checked by",
                value=" + ".join(visible(str(engine)) for engine in judged["engines"]) or "—",
                note=_seconds(judged.get("seconds")),
            )
        )
    return figures


def _timed(
    timings: Timings,
    judged: Mapping[str, Any],
    outages: Unavailability,
    tally: Counts,
) -> list[Figure]:
    seconds = max((timings.end - timings.calls[0]) / NS_PER_S, 1e-9)
    rate = _number(judged.get("throughput"), tally.ok / seconds)
    figures = [_duration(seconds, judged)]
    if not judged.get("virtual_time"):  # virtual time says nothing about performance
        figures += _performance(timings, judged, rate)
    longest = f"longest {outages.longest_s:.1f} s" if outages.windows else ""
    figures.append(Figure(name="unavailable", value=f"{outages.total_s:.1f} s", note=longest))
    return figures


def _performance(timings: Timings, judged: Mapping[str, Any], rate: float) -> list[Figure]:
    throughput = f"{rate:,.0f}" if rate >= 10 else f"{rate:.2g}"
    figures = [Figure(name="throughput", value=throughput, note="ok/s")]
    latencies = judged.get("latency_ms")
    if not isinstance(latencies, Mapping):
        computed = latency(timings)
        latencies = asdict(computed) if computed else {}
    if latencies:
        numbers = " / ".join(_milliseconds(latencies.get(name)) for name in ("p50", "p99", "max"))
        figures.append(Figure(name="latency p50 / p99 / max", value=numbers, note="ms"))
    return figures


def _duration(seconds: float, judged: Mapping[str, Any]) -> Figure:
    """Return the phases of a run, or else the length of the history."""
    if "checking_s" in judged:
        load, healing, checking = (
            f"{_number(judged.get(name), 0):.1f} s"
            for name in ("seconds", "healing_s", "checking_s")
        )
        return Figure(name="load", value=load, note=f"healing {healing} · checking {checking}")
    value = f"{seconds:.1f} s" if seconds >= 1 else duration(seconds)
    return Figure(name="duration", value=value)


def _faults(history: History, faults: Faults, judged: Mapping[str, Any]) -> list[Figure]:
    """Count the leader changes, and the rows of the table of faults."""
    figures = []
    if faults.leaders:
        changes = judged.get("leader_changes", len(faults.leaders) - 1)
        figures.append(Figure(name="leader changes", value=detail_text(changes)))
    counted = Counter(fault.name for fault in faults_of(history))
    if counted or "faults" in judged:
        kinds = ", ".join(counted) if len(counted) <= 2 else f"({len(counted)} kinds)"
        figures.append(Figure(name="faults", value=f"{counted.total():,}", note=kinds))
    return figures


def latency_text(series: Series) -> list[str]:
    """Return the p50, the p99 and the maximum of a series, in milliseconds."""
    return [_milliseconds(nanoseconds / 1e6) for nanoseconds in series.quantiles() or ()]


def _number(value: object, otherwise: float) -> float:
    return float(value) if isinstance(value, int | float) else otherwise


def _milliseconds(value: object) -> str:
    if not isinstance(value, int | float):
        return "—"
    return f"{value:,.0f}" if value >= 100 else f"{value:.1f}" if value >= 10 else f"{value:.2g}"


def _seconds(value: object) -> str:
    return f"in {value:.2f} s" if isinstance(value, int | float) else ""


def _explanation(evidence: Mapping[str, Any]) -> tuple[str, tuple[str, ...], str]:
    """Split an explanation into its first line, its steps and its reason. Older results have only the text."""
    text, steps = evidence.get("explanation"), evidence.get("steps")
    lines = str(text).split("\n")
    if not (isinstance(steps, list) and steps and len(lines) >= len(steps) + 2):
        return _lines(text), (), ""
    return (
        visible(lines[0]),
        tuple(visible(line.partition(". ")[2]) for line in lines[1 : len(steps) + 1]),
        "\n".join(map(visible, lines[len(steps) + 1 :])),
    )


def _lines(words: object) -> str:
    return "\n".join(visible(line) for line in str(words).splitlines()) if words else ""
