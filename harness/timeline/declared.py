"""What a fault in a history declares about itself, or else what its name implies.

A fault records some of its traits under `declares` when it starts. The histories of other tools and
the marks of a test have only names. This module is the only place that draws conclusions from those
names, which it does for each trait that a fault has not recorded.
"""

from collections.abc import Mapping
from typing import Any, Final, NamedTuple

CRASHES: Final = frozenset({"kill", "crash", "terminate"})
PAUSES: Final = frozenset({"pause", "suspend", "freeze", "hang", "stall"})
FAMILIES: Final = {
    "disk": {"disk", "power", "corrupt", "fill", "bitflip", "truncate", "file"},
    "clock": {"clock", "skew", "strobe", "bump"},
    "crash": CRASHES,
    "pause": PAUSES,
    "partition": {"partition", "isolate", "cut", "block"},
    "network": {"slow", "lag", "delay", "drop", "lose", "loss", "duplicate", "reorder", "break"}
    | {"flaky", "clog", "packet"},
}
"""The faults that share a colour, by the words in their names. The first match applies."""
_GRADUAL_STOPS: Final = ("kill-main", "membership", "terminate", "upgrade")
"""The faults that stop a server, but leave it or its children the time to log exceptions."""
_CONFINED: Final = ("kill", "kill-leader", "kill-main", "power-cut", "pause", "pause-leader")
_WITHOUT_FAILOVER: Final = ("lag", "partition-clients", "crash-points", "kill-recovering")
_EXCUSING_CRASHES: Final = ("corrupt", "disk-error", "disk-full")


class Declared(NamedTuple):
    """The attributes of `gong.Fault` with the same names."""

    family: str
    is_confined: bool
    tests_failover: bool
    excuses_crashes: bool
    stops_gradually: bool


def declared_by(name: str, value: Mapping[str, Any]) -> Declared:
    """Return the traits of a fault, given its name and the value of the annotation of its start."""
    declares = given if isinstance(given := value.get("declares"), Mapping) else {}
    family = declares.get("family")
    kind, has_event, _ = name.partition("@")
    is_partition = kind.startswith("partition") and isinstance(value.get("cut"), list)
    implied = {
        "is_confined": kind in _CONFINED or is_partition,
        "tests_failover": name not in _WITHOUT_FAILOVER and not has_event,
        "excuses_crashes": name in _EXCUSING_CRASHES,
        "stops_gradually": kind in _GRADUAL_STOPS,
    }
    return Declared(
        family=family if isinstance(family, str) and family in FAMILIES else "",
        **{trait: bool(declares.get(trait, default)) for trait, default in implied.items()},
    )


def is_crash(f: str, value: Mapping[str, Any]) -> bool:
    """Return whether the annotation that starts a fault stands for the end of its targets."""
    return _is_of("crash", f, value)


def is_pause(f: str, value: Mapping[str, Any]) -> bool:
    """Return whether the annotation that starts a fault stands for a pause of its targets."""
    return _is_of("pause", f, value)


def _is_of(family: str, f: str, value: Mapping[str, Any]) -> bool:
    """Go by the declared family if `f` names the whole fault, and else by the name of the action."""
    is_action = "declares" not in value or f != value.get("nemesis")
    return f in FAMILIES[family] if is_action else declared_by(f, value).family == family


def family_of(name: str) -> str:
    """Return the key of `FAMILIES` that a name suggests, or "other"."""
    words = set(words_of(name))
    return next((family for family, signs in FAMILIES.items() if words & signs), "other")


def label_of(action: str, name: str) -> str:
    """Return the action, or the fault's name if that does not say that it kills, as in a power cut."""
    return name if action == "kill" and not name.startswith("kill") else action


def words_of(f: str) -> list[str]:
    """Split the name of an annotation into lower-case words."""
    return f.replace("_", "-").replace(":", "-").lower().split("-")
