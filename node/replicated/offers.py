"""Know what the class of each member can execute, so that no other call enters the log.

Each member announces an offer, which lists its methods and classes, when it starts. The announcements
go through the log as commands of no session. The last offer of a member counts while it is down, because
it will have to execute all that it has missed.

A process that joins announces its offer when it has executed the log. It is READY once it has also executed
that announcement, and only then does the leader add it. It repeats the announcement until it is a member,
so the offer of one that gives up counts only for a while.

An object of gong 0.7.0 has no offers, and is encoded in `Style.OLD`. The first announcement of a member
changes the style. A new cluster begins with one, so that its log has nothing in the old style.

The methods run in their `MethodContext` from an announcement that `begins_context`, which a member makes
once all have offered that. gong 0.11.0 ignores the field. An announcement of that version ends the rule,
so a member that is rolled back, or that joins with it, still agrees with the others.

Invariant: all members change the style and the context at the same slot. The offers themselves may differ
for a moment, because a snapshot of 0.7.0 has none. So they decide what is proposed, and never what a call does.
"""

import inspect
from collections.abc import Callable, Iterable, Sequence
from enum import Enum, Flag
from typing import Any, Final, NamedTuple

import msgspec

from gong.node.replicated import generics
from gong.node.replicated.calls import EXTEND, Calls, Invocation, misfit
from gong.node.replicated.classes import ROOT, slots_of
from gong.node.replicated.models import model_of
from gong.node.replicated.reading import Use
from gong.node.replicated.sentinels import SentinelName

STARTED, READY, SWITCHED = 0, 1, 2
"""The stages of a process: it is joining, it may be added, and it is a member."""

JOINING_TIMEOUTS: Final = 3.0
"""For how many election timeouts the offer of a joining process counts. It repeats it after each."""

_EXCUSING: Final = "#excusing"
"""A key of `Offer.required` that names no class. gong 0.10.0 excuses absent members only if all have it."""

_CONTEXT: Final = "#context"
"""Another such key. It says that the member can run the methods in their `MethodContext`."""

FIRST_OFFER_TIMEOUTS: Final = 3.0
"""For how many election timeouts the first calls wait for a member that has never made an offer."""

_Parameter = tuple[str, int, bool]
"""A name, a kind, and whether there is a default."""


class Offer(msgspec.Struct, frozen=True):
    """What the class of one member has."""

    methods: dict[str, tuple[_Parameter, ...] | None]
    """The parameters of each method, if they are known."""
    parts: dict[str, tuple[str, ...]]
    """The fields, slots or enum members of each class."""
    required: dict[str, tuple[str, ...]]
    """The fields without which an instance cannot be decoded."""
    name: str = ""
    """The name of the replicated class."""
    release: int | None = None
    """The member's release, or 0. The offers that gong 0.8.0 has stored have none."""


class _Announcement(msgspec.Struct, frozen=True, omit_defaults=True):
    member: int
    stage: int
    offer: Offer
    begins_context: bool = False


class _Saved(msgspec.Struct, frozen=True, omit_defaults=True):
    is_switched: bool
    announcements: list[_Announcement]
    is_in_context: bool = False


class Roster(NamedTuple):
    """One member's view of the cluster. The default is for an object outside any cluster."""

    me: int = 0
    members: Callable[[], Sequence[int]] = tuple
    """Returns the ids of all members, or none while this one is joining."""
    removed: Callable[[], Sequence[int]] = tuple
    """Returns the ids of the former members."""


class Offers:
    """The offers that one member has found in the log."""

    def __init__(self, calls: Calls, release: int, roster: Roster) -> None:
        self._own: Final = _offer_of(calls, release)
        self._name = calls.name
        self.me: Final = roster.me
        self.members: Final = roster.members
        self._removed = roster.removed
        self.is_switched = False
        """Whether all members have left `Style.OLD`."""
        self.is_in_context = False
        """Whether all members run the methods in their `MethodContext`."""
        self._patience: float | None = None
        """The election timeouts for which calls still wait for a first offer, once they have begun to."""
        self._announced: dict[int, _Announcement] = {}
        self._differing: dict[int, Offer] = {}
        """The offers that are not equal to this member's. Outside a deployment, there are none."""
        self._joining: dict[int, float] = {}
        """The election timeouts for which each offer still counts, even if it is not that of a member."""

    @property
    def is_joining(self) -> bool:
        """Whether this process is not a member, as far as it has read the log."""
        return self.me not in self.members()

    def announced(self) -> list[Offer]:
        """Return the last offer of each member, also of those that have been removed."""
        return [announcement.offer for announcement in self._announced.values()]

    def release_of(self, member: int) -> int | None:
        """Return the release that a member has last announced, if it has."""
        known = self._announced.get(member)
        return None if known is None else known.offer.release

    def may_add(self, newcomer: int) -> bool:
        """Whether a process has shown that it can execute the log."""
        known = self._announced.get(newcomer)
        return newcomer in self._joining and known is not None and known.stage == READY

    def pass_time(self, timeouts: float) -> None:
        """Stop waiting for the processes that have given up joining, or that make no offer."""
        if self._patience is not None:
            self._patience -= timeouts
        self._joining = {
            it: left - timeouts for it, left in self._joining.items() if left > timeouts
        }

    def _concerned(self) -> list[int]:
        """Return the others that may have to execute a call which is proposed now."""
        gone = (self.me, *self._removed())
        return [*self.others(), *(it for it in self._joining if it not in gone)]

    def others(self) -> list[int]:
        """Return the ids of the other members."""
        return [member for member in self.members() or self._announced if member != self.me]

    def due(self) -> bytes | None:
        """Return this member's announcement, unless the log has it already."""
        is_known = self.me in self._announced and self.me not in self._differing
        if self.is_joining:
            stage = READY if is_known else STARTED
        elif is_known and self.is_switched and not self._can_begin_context():
            return None
        else:
            stage = SWITCHED
        announcement = _Announcement(self.me, stage, self._own, self._can_begin_context())
        return msgspec.json.encode(announcement)

    def awaits_context(self) -> bool:
        """Whether calls should wait, because the context is about to begin, as in a new cluster."""
        if self._patience is None:
            self._patience = FIRST_OFFER_TIMEOUTS
        return self._lacks_context()

    def _lacks_context(self) -> bool:
        """Whether the context has not begun, although no member is known to prevent that."""
        if self.is_in_context or self.is_joining:
            return False
        known = filter(None, map(self._announced.get, self._concerned()))
        return all(_CONTEXT in announcement.offer.required for announcement in known)

    def _can_begin_context(self) -> bool:
        # A founder that fails before its first offer has most likely the same version of gong.
        has_waited = self._patience is not None and self._patience <= 0
        have_all_offered = self._announced.keys() >= set(self._concerned())
        return self._lacks_context() and (have_all_offered or has_waited)

    def take(self, body: bytes) -> None:
        """Execute an announcement."""
        announcement = msgspec.json.decode(body, type=_Announcement)
        self.is_switched |= announcement.stage == SWITCHED
        if announcement.begins_context or _CONTEXT not in announcement.offer.required:
            self.is_in_context = announcement.begins_context
        self._keep(announcement)
        if self.members() and announcement.member not in self.members():
            self._joining[announcement.member] = JOINING_TIMEOUTS

    def _keep(self, announcement: _Announcement) -> None:
        self._announced[announcement.member] = announcement
        self._differing.pop(announcement.member, None)
        if announcement.offer != self._own:
            self._differing[announcement.member] = announcement.offer

    def forget(self) -> None:
        """Drop all offers, because the object moves to a cluster with other members."""
        self._announced.clear()
        self._differing.clear()

    def save(self) -> bytes:
        """Return what a snapshot must keep, which may be nothing."""
        if not (self.is_switched or self._announced):
            return b""
        announcements = list(self._announced.values())
        return msgspec.json.encode(_Saved(self.is_switched, announcements, self.is_in_context))

    def restore(self, data: bytes) -> None:
        """Replace everything with what `save` has returned."""
        saved = msgspec.json.decode(data, type=_Saved) if data else _Saved(False, [])
        self.forget()
        self.is_switched = saved.is_switched
        self.is_in_context = saved.is_in_context
        for announcement in saved.announcements:
            self._keep(announcement)

    @property
    def all_are_alike(self) -> bool:
        """Whether every member can execute whatever this one can."""
        return not self._differing or self._differing.keys().isdisjoint(self._concerned())

    def obstacle(self, call: Invocation, uses: list[Use], release: int) -> str:
        """Return why another member cannot execute a call that this one can, or an empty string."""
        for member in self._concerned():
            offer = self._differing.get(member)
            if offer is None or (release and offer.release != release):
                continue  # only the release that is in force executes the call
            if problem := self._lack(offer, call, uses):
                return (
                    f"member {member} cannot execute it: {problem}. Start that member with the"
                    " same class, or remove it"
                )
        return ""

    def _lack(self, offer: Offer, call: Invocation, uses: list[Use]) -> str:
        if call.method == EXTEND:
            [attributes] = call.arguments
            # A class with slots cannot take other attributes.
            slots = offer.parts[ROOT]
            if slots and (new := set(attributes).difference(slots)):
                return f"its {self._name} lacks the slot {min(new)}"
        elif call.method in self._own.methods:
            if call.method not in offer.methods:
                return f"its {self._name} has no method {call.method}"
            signature = _signature(offer.methods[call.method])
            if problem := misfit(signature, len(call.arguments), call.named):
                return f"its {self._name}.{call.method}(): {problem}"
        for use in uses:
            for name, parts in self._needs(use):
                if name not in offer.parts:
                    return f"it does not know the class {name}"
                if parts is None:
                    continue
                if unknown := parts.difference(offer.parts[name]):
                    return f"its {name} lacks {min(unknown)}"
                if missing := set(offer.required.get(name, ())) - parts:
                    return f"its {name} requires {min(missing)}"
        return ""

    def _needs(self, use: Use) -> Iterable[tuple[str, set[str] | None]]:
        """Yield each class that data names, with the parts that its instances have, if there are any."""
        shape, parts = use
        if shape.kind in (type, *generics.ALIASES):
            for text in dict.fromkeys(parts or ()):
                yield from ((name, None) for name in self._class_names(text))
            return
        origin, *arguments = self._class_names(shape.name)
        yield from ((name, None) for name in arguments)
        if issubclass(shape.kind, Flag):
            yield origin, _bits(parts or ())
        elif shape.conversion is not None and not issubclass(shape.kind, Enum | SentinelName):
            yield origin, None
        else:
            yield origin, set(self._own.parts[origin] if parts is None else parts)

    def _class_names(self, text: str) -> list[str]:
        return [text] if text in self._own.parts else generics.class_names(text)


def was_in_context(data: bytes) -> bool:
    """Return `Offers.is_in_context` as it was when `save` returned `data`."""
    return bool(data) and msgspec.json.decode(data, type=_Saved).is_in_context


def _offer_of(calls: Calls, release: int) -> Offer:
    methods = {name: _parameters(calls.signature(name)) for name in calls.methods}
    parts = {}
    required: dict[str, tuple[str, ...]] = {_EXCUSING: (), _CONTEXT: ()}
    for name, kind in calls.classes.items():
        parts[name], needed = _parts_of(kind, is_root=name == ROOT)
        if kind is SentinelName:
            parts[name] = tuple(calls.classes.sentinels.by_name)
        if needed:
            required[name] = needed
    return Offer(methods, parts, required, calls.name, release)


def _parts_of(kind: Any, *, is_root: bool) -> tuple[tuple[str, ...], tuple[str, ...]]:  # noqa: ANN401
    """Return the parts of a class, and those of them that every instance must have."""
    if issubclass(kind, Flag):
        values = (member.value for member in kind.__members__.values())
        return tuple(sorted(_bits(values))), ()
    if issubclass(kind, Enum):
        return tuple(kind.__members__), ()
    if issubclass(kind, tuple):
        fields = tuple(getattr(kind, "_fields", ()))
        return fields, fields
    model = model_of(kind)
    if model.fields and not is_root:
        required = tuple(name for name in model.fields if name not in model.defaults)
        return model.fields, required
    if kind.__dictoffset__:  # its instances take any attribute
        return (), ()
    return tuple(slots_of(kind)), ()


def _bits(values: Iterable[int]) -> set[str]:
    return {
        f"the flag {1 << bit}"
        for value in set(values)
        for bit in range(value.bit_length())
        if value >> bit & 1
    }


def _parameters(signature: inspect.Signature | None) -> tuple[_Parameter, ...] | None:
    if signature is None:
        return None
    parameters = signature.parameters.values()
    return tuple((each.name, int(each.kind), each.default is not each.empty) for each in parameters)


def _signature(parameters: tuple[_Parameter, ...] | None) -> inspect.Signature | None:
    if parameters is None:
        return None
    empty = inspect.Parameter.empty
    return inspect.Signature(
        [
            inspect.Parameter(name, kind, default=None if has_default else empty)  # type: ignore[arg-type]
            for name, kind, has_default in parameters
        ]
    )
