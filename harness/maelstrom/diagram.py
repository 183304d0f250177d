"""Write `messages.html`, the diagram of a test's messages, from the files in its run directory.

A test can send millions of messages. The diagram shows those just before the violation, or else the
first ones. All clients share one lane. Times are shown from the first request, as in the report, so
the messages that initialize the nodes have negative times.
"""

from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import msgspec

from gong.harness.files.message_journal import JOURNAL, Entry, is_client, read_journal
from gong.harness.formatting.text import value_text, visible
from gong.harness.maelstrom.protocol.services import SERVICES
from gong.harness.maelstrom.protocol.settings import Settings
from gong.harness.report.assembly import write_page
from gong.harness.report.diagram import Dot, event_columns, render_diagram
from gong.harness.run.display import verdict_and_reason
from gong.harness.run.result import RunResult
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.timeline.bands import Band
from gong.harness.timeline.faults import annotations_of
from gong.history import History
from gong.history.analysis import Timings

MESSAGES_MAX: Final = 5000
"""With `journal.BODY_BYTES_MAX`, this limits the page to about 4 MB."""
_MESSAGES_AFTER: Final = 100
"""The number of messages that are shown after the violation."""
_LABEL_MAX: Final = 60
_CLIENTS: Final = "clients"
_MOODS: Final = {"passed": "good", "failed": "bad", "undecided": "unsure"}


def write_message_diagram(
    directory: RunDirectory, history: History, settings: Settings, result: RunResult
) -> None:
    """Write the diagram of a test that has been checked. Raises ReportError."""
    found, messages = result.counterexample, result.details["messages"]
    violation = None
    if found is not None and found.operation is not None:
        operation = history.operations[found.operation]
        violation = int(operation.return_time or operation.call_time)
    entries, origin = _select(directory.path / JOURNAL, violation)
    used = {name for entry in entries for name in (entry.src, entry.dest)}
    hosts = [_CLIENTS, *settings.nodes, *(name for name in SERVICES if name in used)]
    dots = sorted((dot for e in entries for dot in _dots(e, hosts, origin)), key=lambda d: d.at)
    begin, end = (dots[0].at, dots[-1].at) if dots else (0, 0)
    bands = annotations_of(history).bands
    zero = round(min(Timings(history.operations).calls, default=origin)) - origin

    def clock(at: int) -> str:
        return f"{(at - zero) / 1e9:.3f} s"

    failure = None
    if violation is not None and violation - origin <= end:
        failure = {"at": violation - origin, "words": visible(str(result.anomaly))}
    data = {
        **event_columns(hosts, dots),
        "faults": [_stripe(band, hosts, origin, end) for band in bands],
        "horizon": end,
        "zero": zero,
        "failure": failure,
        "moment": None,
    }
    sent = messages["all"]["sent"]
    word, sentence = verdict_and_reason(result)
    shown = (
        f"The diagram shows {len(entries):,} of {sent:,} messages, from {clock(begin)} to "
        f"{clock(end)}. {JOURNAL} has more."
    )
    page = render_diagram(
        data,
        title=directory.path.name,
        kind="the messages of a Maelstrom test",
        mood=_MOODS[result.outcome],
        word=word,
        sentence=visible(" ".join(sentence.split())),
        moment=shown if len(entries) < sent else "",
        command=visible(result.replay or ""),
        note="",
        always=f"{settings.latency_ms:g} ms of latency ({settings.latency_distribution})",
        faults=[
            {"at": (at := band.start - origin), "time": clock(at), "words": _words(band)}
            for band in bands
        ],
        figures=[(f"messages: {name}", f"{n['sent']:,}") for name, n in messages.items()],
    )
    write_page(directory.path / "messages.html", page)


def _select(journal: Path, violation: int | None) -> tuple[Sequence[Entry], int]:
    """Return the messages to show, and the time at which the first message of the test was sent."""
    entries: deque[Entry] = deque(maxlen=MESSAGES_MAX)
    origin, after = None, 0
    for entry in read_journal(journal):
        origin = entry.sent if origin is None else min(origin, entry.sent)
        entries.append(entry)
        if violation is None or entry.sent > violation:
            after += 1
        if after >= _MESSAGES_AFTER and len(entries) == MESSAGES_MAX:
            break
    return entries, origin or 0


def _dots(entry: Entry, hosts: Sequence[str], origin: int) -> Iterator[Dot]:
    """Yield both ends of a message. A name that is not a host is drawn among the clients."""
    source, target = (name if name in hosts else _CLIENTS for name in (entry.by, entry.dest))
    body = msgspec.json.decode(bytes(entry.body).decode(errors="replace"))
    client = next((f"{name} " for name in (entry.src, entry.dest) if is_client(name)), "")
    sending = Dot(
        at=entry.sent - origin,
        host=source,
        kind="send",
        message=entry.id,
        peer=target,
        type=entry.type[:_LABEL_MAX] or "no type",
        label=f"{client}{entry.type} {_fields(body)}".strip()[:_LABEL_MAX],
        detail=body if isinstance(body, str) else value_text(body),
    )
    yield sending
    kind, at = ("lose", entry.sent) if entry.arrived is None else ("deliver", entry.arrived)
    yield replace(sending, at=at - origin, host=target, kind=kind, peer=source, detail="")


def _fields(body: object) -> str:
    if not isinstance(body, dict):
        return "…"
    hidden = ("type", "msg_id", "in_reply_to")
    return " ".join(f"{name}={value_text(v)}" for name, v in body.items() if name not in hidden)


def _stripe(band: Band, hosts: Sequence[str], origin: int, end: int) -> dict[str, Any]:
    """Return the lanes and the time span in which a fault is drawn."""
    nodes = [host for host in hosts[1:] if host not in SERVICES]
    targets = [node for node in nodes if node in band.target.replace(",", " ").split()]
    return {
        "kind": "cut" if band.family == "partition" else band.kind,
        "lanes": [hosts.index(node) for node in targets or nodes],
        "start": band.start - origin,
        "end": end if band.end is None else min(band.end - origin, end),
        "words": _words(band),
    }


def _words(band: Band) -> str:
    return f"{band.kind} {band.target}: {band.detail}"
