"""Interpret a history's annotations as fault intervals (bands), single events and leaderships.

An annotation whose value has `"starts": ID` opens a band, and one with `"ends": ID` closes it,
whatever their names are. Faults can therefore overlap, and a new kind needs no change here.

Other annotations may use any names too, so they are recognised by their first word. An annotation named
`kill-…` opens a band, which `restart` on the same target closes. The pairs `pause` and `resume`,
`start-X` and `stop-X`, and `partition` and `heal` work in the same way. A closing word without a
target closes every matching band, except that a killed replica stays down until its own restart, if
it has one. Any other annotation is a single event, and `leader` annotations mark the start of a
leadership.

Jepsen names the faults of a system with several roles `[role fault]`, which gong reads as `db kill`.
The faults of one role never close those of another, and the role becomes part of the target.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from msgspec import UNSET

from gong.harness.formatting.text import detail_text, name_text
from gong.harness.timeline.declared import (
    CRASHES,
    PAUSES,
    declared_by,
    family_of,
    label_of,
    words_of,
)
from gong.history import Event, Invocation

OPENING: Final = (
    CRASHES
    | PAUSES
    | {"block", "break", "clog", "corrupt", "cut", "delay", "drop", "duplicate", "fill", "flaky"}
    | {"isolate", "lose", "partition", "reorder", "skew", "slow", "strobe"}
)
CLOSING: Final = {
    **dict.fromkeys(("restart", "start", "recover", "join"), CRASHES),
    **dict.fromkeys(("resume", "continue", "cont", "thaw", "unpause"), PAUSES),
    **dict.fromkeys(("heal", "restore", "reset", "repair", "reconnect", "unblock", "fast"), None),
    **dict.fromkeys(("stop", "end"), None),
}
"""The kinds of fault that each closing word ends. None means any kind."""
LEADERS: Final = frozenset({"leader", "leader-change", "new-leader", "elected"})
TARGETS: Final = ("replica", "node", "target", "id", "replicas", "nodes", "targets")
_BOOKKEEPING: Final = ("starts", "ends", "nemesis", "declares")
"""The fields of a value that pair, name and classify faults, and that are not shown as details."""
CLUSTER: Final = "cluster"
"""The target of a fault that names none."""


@dataclass(slots=True, kw_only=True)
class Band:
    """A fault in effect from `start` to `end`; `end` is None when nothing ended it."""

    kind: str
    target: str
    start: int
    end: int | None = None
    detail: str = ""
    heal: int | None = field(default=None, repr=False)
    """The time of a general heal during a crash. It ends the band unless a restart follows."""
    value: Mapping[str, Any] = field(default_factory=dict, repr=False, compare=False)
    """The value of the annotation that opened the band, if it is a mapping."""

    @property
    def fault(self) -> str:
        """The name of the fault of which this band is a part."""
        return str(self.value.get("nemesis", self.kind))

    @property
    def family(self) -> str:
        """A key of `FAMILIES`, or "other"."""
        return declared_by(self.fault, self.value).family or family_of(self.label)

    @property
    def label(self) -> str:
        """The name under which the band is shown."""
        return label_of(self.kind, self.fault)


@dataclass(frozen=True, slots=True, kw_only=True)
class Mark:
    """A single event."""

    f: str
    target: str
    time: int
    detail: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Leader:
    """`name` leads from `time` on."""

    name: str
    time: int
    detail: str = ""
    shard: str = ""


@dataclass(slots=True)
class Faults:
    """The bands, single events and leaders of a history, with the history's own times."""

    bands: list[Band] = field(default_factory=list)
    marks: list[Mark] = field(default_factory=list)
    leaders: list[Leader] = field(default_factory=list)


def read_faults(annotations: Iterable[Event]) -> Faults:
    """Sort annotations into bands, events and leaders; those without a time are left out."""
    faults = Faults()
    opened: dict[str, list[Band]] = {}
    roles: list[tuple[Band, str]] = []
    asked: set[tuple[object, str]] = set()
    for event in annotations:
        if event.time is None or event.f is None:
            continue
        who = (event.process, event.f)
        role, f = _role_and_fault(event.f)
        of_role, known = opened.setdefault(role, []), len(faults.bands)
        if not isinstance(event, Invocation) and who in asked:
            asked.discard(who)  # this completes an annotation that was recorded at its invocation
            _confirm(event, f, of_role)
            continue
        if isinstance(event, Invocation):
            asked.add(who)
        _read(event, f, event.time, faults, of_role)
        roles += [(band, role) for band in faults.bands[known:] if role]
    for band, role in roles:
        band.target = role if band.target == CLUSTER else f"{role} {band.target}"
    for band in faults.bands:
        band.end = band.heal if band.end is None else band.end
    return faults


def _role_and_fault(name: str) -> tuple[str, str]:
    """Split `db kill` or `kill db` into `db` and `kill`. Any other name has the role ""."""
    parts = name.split(" ")
    if len(parts) == 2:
        for role, f in parts, parts[::-1]:
            if _is_fault(f) and not _is_fault(role):
                return role, f
    return "", name


def _is_fault(f: str) -> bool:
    verb = words_of(f)[0]
    return verb in OPENING or verb in CLOSING


def _read(event: Event, f: str, time: int, faults: Faults, opened: list[Band]) -> None:
    target, detail = _target(event), _detail(event)
    value = event.value if isinstance(event.value, Mapping) else {}
    where = target or CLUSTER
    if "starts" in value:
        opened.append(Band(kind=f, target=where, start=time, detail=detail, value=value))
        faults.bands.append(opened[-1])
        return
    if f in LEADERS:
        if target is not None and (not faults.leaders or faults.leaders[-1].name != target):
            shard = detail_text(value.get("shard"))
            faults.leaders.append(Leader(name=target, time=time, detail=detail, shard=shard))
        return
    is_paired = "ends" in value
    if closed := _ended(value["ends"], target, opened) if is_paired else _closed(f, target, opened):
        for band in closed:
            if target is None and not is_paired and words_of(band.kind)[0] in CRASHES:
                band.heal = time
            else:
                band.end = time
                opened.remove(band)
        return
    verb, *rest = words_of(f)
    if not is_paired and (verb in OPENING or verb == "start"):
        kind = f if verb in OPENING else "-".join(rest) or "fault"
        twin = next((b for b in opened if b.kind == kind and b.target == where), None)
        if twin is None or twin.heal is not None:
            if twin is not None:
                opened.remove(twin)
            opened.append(Band(kind=kind, target=where, start=time, detail=detail, value=value))
            faults.bands.append(opened[-1])
        return
    faults.marks.append(Mark(f=event.f or f, target=where, time=time, detail=detail))


def _ended(fault: object, target: str | None, opened: list[Band]) -> list[Band]:
    """The bands of the fault with this ID: that of the target if it has its own, or else all."""
    bands = [band for band in opened if band.value.get("starts") == fault]
    return [band for band in bands if band.target == target] or bands


def _closed(f: str, target: str | None, opened: list[Band]) -> list[Band]:
    """The bands that an annotation named `f` closes."""
    verb, *rest = words_of(f)
    if verb not in CLOSING:
        return []
    kinds = CLOSING[verb]
    here = [band for band in opened if target is None or band.target in {target, CLUSTER}]
    if kinds is not None:
        return [band for band in here if words_of(band.kind)[0] in kinds]
    subject = "-".join(rest) or ("fault" if verb in {"stop", "end"} else "")
    return [band for band in here if subject in band.kind]


def _confirm(event: Event, f: str, opened: list[Band]) -> None:
    """Take the target of a fault from its completion, if the invocation did not name one."""
    target = _target(event)
    for band in opened:
        if band.kind == f and band.target == CLUSTER and target is not None:
            band.target, band.detail = target, _detail(event)


def _detail(event: Event) -> str:
    """Describe the annotation's value, without the target."""
    value = event.value
    if isinstance(value, Mapping):
        hidden, is_ours = (*TARGETS, *_BOOKKEEPING), "starts" in value
        value = {name: each for name, each in value.items() if name not in hidden}
        # gong describes the event or the call at which a fault struck in a whole sentence.
        event_text = detail_text(value.pop("event", None)) if is_ours else ""
        if event_text and (ids := value.pop("ids", None)):
            value["the call mentioned"] = ids
        return "; ".join(filter(None, (event_text, detail_text(value))))
    return "" if event.node is None and _target(event) is not None else detail_text(value)


def _target(event: Event) -> str | None:
    """Return the target of a fault: the annotation's node, or the node that its value names."""
    if event.node is not None:
        return name_text(event.node)
    value: Any = event.value
    if value is UNSET or value is None or isinstance(value, bool | float):
        return None
    if isinstance(value, Mapping):
        for name in TARGETS:
            if value.get(name) is not None:
                return _target_name(name, value[name])
        return None
    return _target_name("replica", value) if isinstance(value, int | str) else None


def _target_name(field_name: str, value: object) -> str:
    if isinstance(value, list):
        return ", ".join(_target_name(field_name, each) for each in value) or CLUSTER
    if isinstance(value, int):
        return f"{'node' if field_name.startswith('node') else 'replica'} {value}"
    return name_text(value)
