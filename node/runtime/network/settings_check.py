"""Check that two replicas agree on the settings on which safety depends.

The settings are compared as text that can be logged, so their wording is part of the wire protocol.
All other settings may differ, so that they can be changed one replica at a time; see
`docs/store/operating.md`.
"""

from collections.abc import Iterable

from gong.node.config import ClusterConfig
from gong.node.settings import Timing
from gong.node.wire.messages import SharedSetting


def shared_settings(config: ClusterConfig) -> tuple[SharedSetting, ...]:
    """Return the settings from `config` that all replicas must share."""
    found = {
        "protocol": config.protocol,
        "shards": str(len(config.shards)),
        "leases": _leases(config.timing),
    }
    if "coordination" in config.rules.options:
        found["coordination"] = config.coordination
    if config.initial_state:
        found["initial state"] = config.initial_state
    return tuple(SharedSetting(name, value) for name, value in found.items())


def difference(
    ours: Iterable[SharedSetting], sender: int, theirs: Iterable[SharedSetting]
) -> str | None:
    """Describe the settings that differ, with both values, or return None.

    A setting that only one side lists is ignored. It comes from another version, which decides for
    itself whether it can work without it.
    """
    here = {setting.name: setting.value for setting in ours}
    found = [
        f"{setting.name}: {setting.value} at replica {sender}, {here[setting.name]} here"
        for setting in theirs
        if here.get(setting.name, setting.value) != setting.value
    ]
    return "; ".join(found) or None


def misdirected(replica: int, sender: int, to: int) -> str | None:
    """Return an error if `sender` meant to reach another replica, and so has a wrong address."""
    if to == replica:
        return None
    return f"replica {sender} tried to reach replica {to}, but this is replica {replica}"


def _leases(timing: Timing) -> str:
    """Describe the lease as a duration, because replicas may have different tick lengths."""
    if not timing.lease_ticks:
        return "none"
    lease_ms = timing.lease_ticks * timing.tick_ms
    return f"of {lease_ms} ms by clocks that are off by {timing.clock_drift_percent} % at most"
