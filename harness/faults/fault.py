"""The interface that built-in faults and users' own faults implement."""

import re
from collections.abc import Awaitable, Callable, Iterable, Mapping
from copy import copy
from random import Random

from gong.harness.errors import InputError
from gong.harness.faults.control import ClusterControl
from gong.harness.faults.moments.watch import Choice
from gong.harness.faults.plan import Step
from gong.harness.faults.traits import Family, Lacks, Need, Needs, Placement, Role, Traits

__all__ = [
    "Action",
    "Actions",
    "Family",
    "Fault",
    "Kind",
    "Lacks",
    "Need",
    "Needs",
    "Placement",
    "Role",
    "Strategy",
    "instance_of",
    "is_built_in",
    "variant",
]


class Fault(Traits):
    """The base class of faults. Implement `inject`, and `heal` if there is something to undo.

    gong decides when the fault starts and ends, counts it, and records it in the history. A method
    may be `async def`. Otherwise it runs in a thread, and calls the cluster without `await`.
    """

    def __init_subclass__(cls) -> None:
        if "name" not in vars(cls):
            cls.name = re.sub(r"(?<=[a-z\d])(?=[A-Z])", "-", cls.__name__).lower()

    def wait(self, cluster: ClusterControl) -> Awaitable[None] | None:
        """Wait for the best moment to inject the fault. By default, any moment will do."""

    def inject(self, cluster: ClusterControl, random: Random) -> Awaitable[None] | None:
        """Put the fault in place. Take all choices from `random`, so that a replay repeats them."""
        raise NotImplementedError

    def heal(self, cluster: ClusterControl) -> Awaitable[None] | None:
        """Undo the fault. gong then restores the links, and resumes and restarts the nodes."""

    @classmethod
    def without(cls, kind: str) -> Kind | None:
        """Return the fault that replaces this one if `--faults` leaves that other kind out."""

    @classmethod
    def at_event(cls, source: str, text: str) -> Kind:
        """Return what `gong.When` injects instead of a fault that `chooses_moment`.

        That fault must wait for the event by itself. Raises InputError if there is none.
        """
        raise InputError(f"{cls.name} chooses its own moment, so it cannot wait for an event")


type Kind = Fault | type[Fault]
"""A kind of fault. If it is a class, each injection gets a new instance."""
type Action = Kind | Callable[..., Awaitable[None]]
type Actions = Mapping[str, Action]


class Strategy(Fault):
    """A fault of several steps. It proposes them, and gong performs and records them.

    A replay performs the recorded steps instead of the proposed ones, and shrinking removes some of
    them. Each injection gets its own copy of the strategy.
    """

    marks_start = is_momentary = True

    @property
    def actions(self) -> Actions:
        """What its steps can name in addition to the built-in faults.

        An action is a fault, or a Trio function that takes the arguments of `inject` and the step's
        `options`. It must work without the steps before it.
        """
        return {}

    def propose(self, cluster: ClusterControl, random: Random) -> Iterable[Step | Choice]:
        """Yield steps, without blocking and without changing the cluster.

        After each, `cluster.event` is its event or None, and `cluster.targets` are its targets.
        """
        raise NotImplementedError

    async def inject(self, cluster: ClusterControl, random: Random) -> None:
        """Perform the steps. Override this to set something up that lasts for all of them."""
        await cluster.perform(self.propose(cluster, random))


def instance_of(kind: Kind) -> Fault:
    """Return the fault for one injection."""
    if isinstance(kind, type):
        return kind()
    return copy(kind) if isinstance(kind, Strategy) else kind


def is_built_in(kind: Kind) -> bool:
    """Return whether gong defines the fault."""
    return kind.__module__.startswith("gong.")


def variant(kind: Kind, **attributes: object) -> Kind:
    """Return a copy of a kind with other attributes."""
    attributes = {"name": kind.name, **attributes}
    if isinstance(kind, type):  # each injection must still get a new instance
        return type(kind.__name__, (kind,), {"__module__": kind.__module__, **attributes})
    changed = copy(kind)
    vars(changed).update(attributes)
    return changed
