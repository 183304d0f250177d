"""The page of a space-time diagram: hosts side by side, time downwards, messages as arrows.

It follows Lamport, "Time, clocks, and the ordering of events in a distributed system", CACM 21
(1978), but is upside down, because people read and scroll downwards.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from markupsafe import Markup

from gong.harness.formatting.text import name_text, visible
from gong.harness.report.assembly import asset, content_hash, data_block, script_of, template
from gong.harness.report.columns import Strings

SCRIPTS: Final = tuple(
    f"diagram/{name}" for name in ("data", "lanes", "axis", "ink", "draw", "find", "main")
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Dot:
    """One event in the diagram."""

    at: int
    """Nanoseconds since the start of the run."""
    host: str
    kind: str
    """"send", "deliver" or "lose" for the ends of a message, or the name of another event."""
    message: int = -1
    """The number that links the ends of a message."""
    peer: str = ""
    type: str = ""
    """The type of the message, which determines its colour."""
    label: str = ""
    detail: str = ""


def event_columns(hosts: Sequence[str], dots: Sequence[Dot]) -> dict[str, Any]:
    """Encode events, which are in time order, as columns with shared string tables."""
    strings, kinds, types = Strings(), Strings(), Strings()
    lanes = {host: place for place, host in enumerate(hosts)}
    times = [dot.at for dot in dots]
    return {
        "hosts": [visible(host) for host in hosts],
        "at": [now - before for before, now in zip([0, *times], times, strict=False)],
        "host": [lanes[dot.host] for dot in dots],
        "kind": [kinds.number(visible(dot.kind)) for dot in dots],
        "message": [dot.message for dot in dots],
        "peer": [lanes.get(dot.peer, -1) for dot in dots],
        "type": [types.number(visible(dot.type)) for dot in dots],
        "words": [strings.number(visible(dot.label)) for dot in dots],
        "detail": [strings.number(name_text(dot.detail)) for dot in dots],
        "kinds": kinds.table,
        "types": types.table,
        "strings": strings.table,
    }


def render_diagram(data: Mapping[str, Any], **texts: object) -> str:
    """Render the page. `data` is for `static/diagram/data.js`, and `texts` is for the template."""
    script = script_of(SCRIPTS)
    style = asset("page.css") + asset("diagram/diagram.css")
    return template("diagram.html").render(
        has_failure=data["failure"] is not None,
        has_turning_point=data["moment"] is not None,
        style=Markup(style),  # noqa: S704 - our own files
        script=Markup(script),  # noqa: S704 - our own files
        style_hash=content_hash(style),
        script_hash=content_hash(script),
        data=Markup(data_block(data)),  # noqa: S704 - see data_block
        **texts,
    )
