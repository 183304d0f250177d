"""What the phases of a run have found so far."""

from dataclasses import dataclass, field

from gong.harness.run.observations import Ends, Healed, Loaded, Started


@dataclass(slots=True, kw_only=True)
class Results:
    """A phase replaces its part after each step, because a run may be interrupted in the next one."""

    started: Started = field(default_factory=Started)
    loaded: Loaded = field(default_factory=Loaded)
    healed: Healed = field(default_factory=Healed)
    ends: Ends
