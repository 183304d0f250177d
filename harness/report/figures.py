"""Build the report's verdict text and key figures from a history and its result."""

from collections import Counter
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, Final

from gong.harness.formatting.plurals import (
    duration,
    milliseconds_text,
    rate_text,
    violated_keys_text,
)
from gong.harness.formatting.text import detail_text, visible, visible_lines
from gong.harness.timeline.figures import Figures
from gong.history.analysis import Latency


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
    keys_text: str = ""
    """How many keys have a violation, if the check has counted them."""
    is_about_order: bool = True
    """Whether the guarantee is linearizability or one of its relatives."""
    is_suspected: bool = False
    """Whether the steps are those of a violation that an undecided check only suspects."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Figure:
    """One key figure."""

    name: str
    value: str
    note: str = ""


UNFINISHED: Final = "unfinished"
"""Stands for the outcome of a run that has stored no result."""
UNNAMED: Final = "<unnamed>"
"""The stored name of a model that a command line cannot refer to, or of a test's invariants."""
OWN_MODEL: Final = "defined by the test"
"""What a page shows in place of that name."""

PROMISES: Final = {
    "linearizable": ("Linearizable", "at one moment between its call and its return"),
    "sequential": ("Sequentially consistent", "at one moment, in the order of its process,"),
    "mdl": ("Multi-dispatch linearizable", "at one moment, in the order of its session,"),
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


def evidence_of(judged: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the counterexample, or else the suspected violation, which has the same form, or nothing."""
    found = judged.get("counterexample") or (is_suspected(judged) and judged["suspected"])
    return found if isinstance(found, Mapping) else {}


def is_suspected(judged: Mapping[str, Any]) -> bool:
    """Return whether the result is undecided, and names the operations at which its search was stuck."""
    is_undecided = judged.get("verdict") == "undecided" and judged.get("outcome") != "failed"
    return is_undecided and isinstance(judged.get("suspected"), Mapping)


def read_verdict(judged: Mapping[str, Any], model: str) -> Verdict:
    """Describe the verdict in an object that `gong check --json` or `gong run --json` printed."""
    if judged.get("outcome") == UNFINISHED:
        sentence = visible(str(judged.get("reason")))
        return Verdict(
            name=UNFINISHED,
            word="Unfinished",
            mood="unsure",
            sentence=sentence,
            is_about_order=False,
        )
    if judged.get("outcome") == "passed" and judged.get("known_failures"):
        verdict = read_verdict({**judged, "known_failures": None}, model)
        return replace(verdict, word=f"{verdict.word}, with a known failure", mood="unsure")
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
        why, steps, closing = _explanation(evidence_of(judged))
        return Verdict(
            name=name,
            word=f"Not {word[0].lower()}{word[1:]}",
            mood="bad",
            sentence=why
            or reason
            or f"No order of the operations explains their results with {thing}.",
            steps=steps,
            reason=closing,
            keys_text=_keys_text(judged),
        )
    if name != "undecided" and judged.get("outcome") == "undecided":
        sentence = f"The history has no violation, but that does not make a pass: {reason}"
        return Verdict(name="undecided", word="Undecided", mood="unsure", sentence=sentence)
    if name == "undecided" and judged.get("outcome") != "failed":
        why, steps, closing = _explanation(evidence_of(judged))
        sentence = f"Neither proved nor refuted: {reason or 'no reason was recorded'}"
        return Verdict(
            name=name,
            word="Undecided",
            mood="unsure",
            sentence=f"{sentence}\n{why}" if why else sentence,
            steps=steps,
            reason=closing,
            is_suspected=is_suspected(judged),
        )
    return Verdict(name=name, word="Failed", mood="bad", sentence=reason or "The run did not pass.")


def _keys_text(judged: Mapping[str, Any]) -> str:
    match judged:
        case {
            "violated_keys": {"count": int(count), "unchecked": int(unchecked)},
            "partitions": int(total),
        }:
            return violated_keys_text(count, total, unchecked=unchecked)
        case _:
            return ""


def read_figures(measured: Figures, judged: Mapping[str, Any]) -> list[Figure]:
    """Return the key figures. `judged` adds only what the history does not show."""
    history, tally = measured.timeline.history, measured.counts
    figures = [
        Figure(
            name="operations",
            value=f"{tally.total:,}",
            note=f"{tally.ok:,} ok · {tally.fail:,} fail · {tally.unknown:,} unknown",
        )
    ]
    if history.has_times and tally.total:
        figures += _timed(measured, judged)
    figures += _faults(measured, judged)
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


def _timed(measured: Figures, judged: Mapping[str, Any]) -> list[Figure]:
    figures = [_duration(measured.load.seconds, judged)]
    if not judged.get("virtual_time"):  # virtual time says nothing about performance
        overall = measured.overall
        figures.append(Figure(name="throughput", value=rate_text(overall.throughput), note="ok/s"))
        if overall.latency is not None:
            numbers = " / ".join(_latency_texts(overall.latency))
            figures.append(Figure(name="latency p50 / p99 / max", value=numbers, note="ms"))
    return [*figures, _unavailable(measured)]


def _unavailable(measured: Figures) -> Figure:
    """Return the total of the outages, of the reads or of the writes if theirs is larger."""
    kinds = {kind: each.outages for kind, each in measured.by_kind.items()}
    sets = {"": measured.outages, **kinds}
    worst = max(sets, key=lambda kind: round(sets[kind].total_s, 1))
    outages = sets[worst]
    notes = [f"longest {outages.longest_s:.1f} s"] if outages.windows else []
    of_kinds = (each.longest_possible_s for each in measured.by_kind.values())
    possible_s = max([measured.service.longest_possible_s, *of_kinds])
    if round(possible_s, 1) > round(max(each.longest_s for each in sets.values()), 1):
        notes.append(f"possibly {possible_s:.1f} s")
    if worst:
        notes += (f"{kind} {each.total_s:.1f} s" for kind, each in kinds.items() if kind != worst)
        notes.append(f"all operations {measured.outages.total_s:.1f} s")
    of_shards = [each for kinds in measured.by_shard.values() for each in kinds.values()]
    shard_s = max((each.outages.total_s for each in of_shards), default=0.0)
    if round(shard_s, 1) > round(outages.total_s, 1):
        notes.append(f"for one shard {shard_s:.1f} s in total")
    name = f"{worst} unavailable".strip()
    return Figure(name=name, value=f"{outages.total_s:.1f} s", note=" · ".join(notes))


def _duration(seconds: float, judged: Mapping[str, Any]) -> Figure:
    """Return the phases of a run, or else the length of the history."""
    if "checking_s" in judged:
        healing, checking = (
            f"{_number(judged.get(name), 0):.1f} s" for name in ("healing_s", "checking_s")
        )
        note = f"healing {healing} · checking {checking}"
        return Figure(name="load", value=f"{seconds:.1f} s", note=note)
    value = f"{seconds:.1f} s" if seconds >= 1 else duration(seconds)
    return Figure(name="duration", value=value)


def _faults(measured: Figures, judged: Mapping[str, Any]) -> list[Figure]:
    """Count the leader changes, and the rows of the table of faults."""
    figures = []
    if measured.timeline.leaders:
        figures.append(Figure(name="leader changes", value=f"{measured.leader_changes:,}"))
    counted = Counter(fault.name for fault in measured.timeline.faults)
    if counted or "faults" in judged:
        kinds = ", ".join(counted) if len(counted) <= 2 else f"({len(counted)} kinds)"
        figures.append(Figure(name="faults", value=f"{counted.total():,}", note=kinds))
    return figures


def _latency_texts(latency: Latency) -> list[str]:
    return [milliseconds_text(each) for each in (latency.p50, latency.p99, latency.max)]


def _number(value: object, otherwise: float) -> float:
    return float(value) if isinstance(value, int | float) else otherwise


def _seconds(value: object) -> str:
    return f"in {value:.2f} s" if isinstance(value, int | float) else ""


def _explanation(evidence: Mapping[str, Any]) -> tuple[str, tuple[str, ...], str]:
    """Return the first line of an explanation, its steps and its reason.

    Stored results have the first line and the reason only in the text, around the lines of the
    steps. A result need not have steps.
    """
    text, listed = evidence.get("explanation"), evidence.get("steps")
    listed = listed if isinstance(listed, list) else []
    steps = [str(step["text"]) for step in listed if isinstance(step, Mapping) and "text" in step]
    headline, *rest = str(text).split("\n")
    step_lines = sum(step.count("\n") + 1 for step in steps)
    reason = rest[step_lines:]
    if not (steps and reason):
        return _lines(text), (), ""
    return visible(headline), tuple(map(_lines, steps)), "\n".join(map(visible, reason))


def _lines(words: object) -> str:
    return "\n".join(visible(line) for line in str(words).splitlines()) if words else ""
