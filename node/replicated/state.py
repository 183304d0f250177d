"""The application's object as a state machine.

The initial object comes through the log, like any change. If each member ran its own `__init__`, a member
that replays the log with a newer class would differ from one that has loaded a snapshot.

A state that cannot be saved stops nothing. It raises an alarm, and the log keeps all calls since the
last snapshot, from which a restart rebuilds the object.

Invariant: the object, `version`, `outcomes` and `_initialized` depend only on the log, and not on what a
member has read, or on when it last loaded a snapshot. The digest covers exactly these four.
"""

import gc
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import cache, partial
from typing import Any, Final

from gong.node.errors import ClassMismatch, MalformedFrame, NotEncodable
from gong.node.outcomes import Rejected
from gong.node.replicated import caches
from gong.node.replicated.calls import (
    CREATE,
    EXTEND,
    OUT_OF_MEMORY,
    RESULT_OUT_OF_MEMORY,
    Calls,
    Invocation,
)
from gong.node.replicated.context import MethodContext
from gong.node.replicated.offers import Offers, Roster, was_in_context
from gong.node.replicated.old_style import first_attributes
from gong.node.replicated.reading import Use, comparable, notes_of, with_notes
from gong.node.replicated.releases import Releases
from gong.node.replicated.replay import ReplayMismatch
from gong.node.replicated.shortage import Point, Shortage
from gong.node.replicated.values import Encoder, decode, mutable_parts
from gong.node.replicated.variables import Variables
from gong.node.replicated.watch.reach import Reach
from gong.node.state_machine.digest import DIGESTS, hashed
from gong.node.state_machine.snapshot import PIECE_BYTES
from gong.outside_state import Reachable

FORMAT: Final = b"gong-object 1"
"""The first piece of a snapshot."""

AUDIT_BYTES_MAX: Final = 64 * 1024
AUDIT_BYTES_PER_S: Final = 32 * 1024
"""How much state is encoded to check that reads change nothing. That covers every read of a small
object under a light load, as during development, and bounds the cost under a heavy one.
"""
_AUDIT_OVERHEAD_BYTES: Final = 256

_OFFERS: Final = "offers"
"""The note of a capture that holds the members' offers."""
_SHORTAGE: Final = "shortage"
"""The note that says which members are absent, and what they have reported."""
_RELEASES: Final = "releases"
"""The note that says which release is in force."""

_reach_of = cache(Reach)
"""A class attribute outlives a member. One that is opened again must not take its data for a constant."""


class UnsafeChange(ClassMismatch):
    """This member's class must not be deployed. The message says what to do instead."""


class ObjectState:
    """Owns the object. No reference to it, or to a part of it, leaves this class."""

    def __init__(
        self,
        calls: Calls,
        release: int = 0,
        *,
        declared_caches: Iterable[str] = (),
        context: MethodContext | None = None,
        roster: Roster = Roster(),  # noqa: B008 - it is immutable
        before_encoding: Callable[[], None] = lambda: None,
        on_pause: Callable[[str, float], None] = lambda _what, _seconds: None,
    ) -> None:
        self._calls = calls
        self._context = context or MethodContext()
        classes, constants = _constants_of(calls.kind)
        caches.watch(kind for _, kind in calls.classes.items())
        for kind in classes:
            calls.classes.note_caches(kind)
        self._encoder = Encoder(calls.classes, constants)
        reach = _reach_of(calls.kind)
        self.variables: Final = Variables(reach, declared_caches, self._encoder, self._context)
        self.offers: Final = Offers(calls, release, roster)
        self.shortage: Final = Shortage(self.offers)
        self.releases: Final = Releases(release, self.shortage.is_absent_since_before)
        self.lacks_attributes = False
        """Whether the new attributes of this member's class are waiting for another member."""
        self.alarm = ""
        """Why the last attempt to save or to compare the state has failed, if it has."""
        self.alarm_version = 0
        """The `version` of that attempt."""
        self.emptied_caches: Final[dict[str, None]] = {}
        """The methods whose `lru_cache` has had to be emptied."""
        self._object: object = None
        self._is_stale = False
        """Whether the object is older than the last snapshot, which is that of a newer release."""
        self._initialized: list[str] = []
        """The attributes that have had their initial value, even if a method has deleted them."""
        self.outcomes = 0
        """A digest of the outcomes of all updates."""
        self.version = 0
        """The number of updates."""
        self.before_restart = (0, 0)
        """The last `version` and `outcomes` of the previous process, which a replay must reach."""
        self._size = 0
        """An estimate: the size of the last encoding, plus that of the updates since."""
        self.encoding_s = 0.0
        """The CPU time that it last took to encode or to decode the object."""
        self._before_encoding = before_encoding
        self._audit_bytes: float = AUDIT_BYTES_MAX
        self._suspects: set[str] = set()
        """The read-only methods that have changed the object. All of their calls are checked."""
        self._on_pause = on_pause
        """Called with the duration of each method."""

    @property
    def point(self) -> Point:
        """The version and the digest of the outcomes."""
        return Point(self.version, self.outcomes)

    @property
    def size(self) -> int:
        """An estimate of the bytes of a snapshot."""
        return self._size

    @property
    def is_trusted(self) -> bool:
        """Whether the object is known to be right, as far as the outcomes of its calls can show."""
        is_replayed = self.version >= self.before_restart[0] and not self._is_stale
        return is_replayed and not self.shortage.obstacle() and not self.releases.behind_at

    def why_unusable(self) -> str:
        """Return why no call may see the object at present, or an empty string."""
        return self.releases.obstacle() or self.shortage.obstacle()

    # ── Before the log ───────────────────────────────────────────────────────────────────────

    @property
    def exists(self) -> bool:
        """Whether the initial object has come through the log."""
        return self._object is not None

    def missing(self, initial: object) -> bytes | None:
        """Return the call that supplies what the object lacks of `initial`, if it lacks anything.

        Raises UnsafeChange.
        """
        if self._object is None:
            return self._calls.encode(CREATE, (initial,), {})
        attributes = self._attributes(initial)
        new = {name: it for name, it in attributes.items() if name not in self._initialized}
        if not new:
            return None
        body = self._calls.encode(EXTEND, (new,), {})
        present = self._calls.classes.shape_of(self._object).attributes(self._object)
        self._check_is_separate(initial, attributes, [name for name in new if name not in present])
        return body

    def check_is_related(self, initial: object) -> None:
        """Raise ClassMismatch if the object is of an unrelated class.

        A class that keeps its name may change freely. One with another name may grow or shrink.
        """
        names = [base.__name__ for base in self._calls.kind.__mro__]
        methods = self._calls.methods
        attributes = [*self._attributes(initial), *self._first_attributes(initial)]
        offers = [offer for offer in self.offers.announced() if offer.name]
        if not offers:  # gong 0.7.0 stores neither the name nor the methods
            if self._initialized and set(attributes).isdisjoint(self._initialized):
                raise ClassMismatch(_of_another_class("", _parts(self._initialized, ())))
            return
        own = _parts(attributes, methods)
        lacking: list[str] = []
        for offer in offers:
            stored = _parts(self._initialized, offer.methods)
            lacking = [part for part in stored if part not in own]
            is_namesake = offer.name in names and not set(methods).isdisjoint(offer.methods)
            if is_namesake or not lacking or set(own).issubset(stored):
                return
        raise ClassMismatch(_of_another_class(f" {offer.name}", lacking))

    def _check_is_separate(
        self, initial: object, attributes: dict[str, Any], new: list[str]
    ) -> None:
        """A new attribute travels as a copy, so it would not see what happens to the old ones."""
        classes, name = self._calls.classes, self._calls.name
        old = {f"self.{key}": it for key, it in attributes.items() if key not in new}
        for key in new:
            parts = mutable_parts(classes, [attributes[key]])
            shared = [path for path, it in old.items() if parts & mutable_parts(classes, [it])]
            if id(initial) in parts:
                shared = ["self"]
            if shared:
                raise UnsafeChange(
                    f"{name}.__init__ adds self.{key}, which refers to {shared[0]}, but the"
                    f" existing object would get a detached copy. Set self.{key} to None there, and"
                    " create it in a method, or use a property"
                )

    def _attributes(self, value: object) -> dict[str, Any]:
        """Return the attributes that are stored. `__getstate__` may leave some out."""
        shape = self._calls.classes.shape_of(value)
        attributes = shape.attributes(value)
        stored = value.__getstate__() if shape.has_hooks else attributes
        if not isinstance(stored, dict):
            return {}
        return {k: v for k, v in attributes.items() if k in stored and stored[k] is v}

    def why_held(self, body: bytes, *, is_read: bool) -> str:
        """Return why some member cannot execute a call now, or an empty string."""
        if problem := self.why_unusable():
            return problem
        # A read runs only here. But a new method may need the attributes that are still waiting.
        may_need_attributes = self.lacks_attributes and bool(body)
        if self.offers.all_are_alike or (is_read and not may_need_attributes):
            return ""
        uses: list[Use] = []
        call = self._calls.decode(body, uses)
        return self.offers.obstacle(call, uses, self.releases.in_force)

    def obstacle(self, body: bytes, *, is_read: bool) -> str:
        """Return why another process's call must not be performed now, or an empty string."""
        try:
            method = self._calls.decode(body).method
        except ClassMismatch as error:
            return str(error)
        except TypeError, ValueError, MemoryError:
            return "the request is not a call of a replicated object"
        if method not in self._calls.methods:
            return f"{self._calls.name} has no method {method}"
        if is_read and method not in self._calls.read_only:
            return f"this member's {self._calls.name}.{method} is not marked with @gong.read_only"
        if not self.exists:
            return "the object has not been created yet"
        return self.why_held(body, is_read=is_read)

    # ── Calls ────────────────────────────────────────────────────────────────────────────────

    def execute(self, body: bytes) -> bytes:
        """Perform an update. Raises ClassMismatch, because skipping it would corrupt the object."""
        if self.offers.is_in_context:
            return self._context.run(self._execute, body)
        return self._execute(body)

    def _execute(self, body: bytes) -> bytes:
        call = self._calls.decode(body)
        self._size += len(body)
        self.variables.watch(self._calls.classes.decoded)
        if call.method in (CREATE, EXTEND):
            self._initialize(call.method, *call.arguments)
            return b""
        self._empty_caches()
        (outcome, agreed), _ = self._perform(call)
        self._empty_caches()
        # Only confirmed outcomes are kept for a restart, and `_check_replay` compares those.
        is_replay = self.version < self.before_restart[0]
        if agreed in (OUT_OF_MEMORY, RESULT_OUT_OF_MEMORY) and not is_replay:
            self.shortage.begin(f"{self._calls.name}.{call.method}", self.version)
        self.outcomes = hashed(agreed, self.outcomes)
        self.version += 1
        self._check_replay()
        return outcome

    def _check_replay(self) -> None:
        version, outcomes = self.before_restart
        if self.version == version and self.outcomes != outcomes:
            raise self.mismatch("have other results than before the restart")

    def mismatch(self, difference: str) -> ReplayMismatch:
        """Return the error for a replay that has ended in this difference."""
        problem = (
            f"the calls in the log {difference}, so a method of {self._calls.name}, or a class that"
            " it uses, has changed or is not deterministic"
        )
        if failure := self._calls.last_failure:
            problem += f" (the last exception was {failure})"
        return ReplayMismatch(problem)

    def _empty_caches(self) -> None:
        # Another thread may add a class while it encodes an argument.
        for wrapper, method in self._calls.classes.caches.copy().items():
            if wrapper.cache_info().currsize:
                wrapper.cache_clear()
                self.emptied_caches[method] = None

    def _initialize(self, method: str, given: Any) -> None:  # noqa: ANN401 - depends on the method
        if method == EXTEND:
            shape = self._calls.classes.shape_of(self._object)
            new = [name for name in given if name not in self._initialized]
            present = shape.attributes(self._object)
            lacking = {name: given[name] for name in new if name not in present}
            try:
                shape.set_attributes(self._object, lacking)
            except AttributeError as error:
                raise ClassMismatch(f"another member has added an attribute: {error}") from error
            self._initialized += new
        elif self._object is None:
            self._object = given
            self._initialized = self._first_attributes(given)

    def _first_attributes(self, given: object) -> list[str]:
        return first_attributes(self._calls.classes, given, self._attributes(given))

    def query(self, body: bytes) -> bytes:
        """Perform a read. If a check finds that it has changed the object, the change is undone."""
        if self.offers.is_in_context:
            return self._context.run(self._query, body)
        return self._query(body)

    def _query(self, body: bytes) -> bytes:
        call = self._calls.decode(body)
        is_audited = self._audit_bytes >= self._size or call.method in self._suspects
        if self.alarm or not is_audited:
            return self._read(call)
        if (before := self._encoded_if_possible()) is None:
            return self._read(call)
        self._audit_bytes = max(self._audit_bytes - self._size - _AUDIT_OVERHEAD_BYTES, 0)
        outcome = self._read(call)
        with suppress(NotEncodable):  # the read has stored that value
            if self._encoded() == before:
                return outcome
        *_, self._object = decode(self._calls.classes, before)
        self._suspects.add(call.method)
        problem = (
            f"{self._calls.name}.{call.method} is marked with @gong.read_only, but it changed the"
            " object, for example by reading a missing key of a defaultdict. The change was undone"
        )
        return self._calls.raised(RuntimeError(problem))

    def _read(self, call: Invocation) -> bytes:
        """Perform a read, and refuse it if it fills a cached property that the other members lack."""
        (outcome, _), filled = self._perform(call)
        if not filled:
            return outcome
        before = self._encoded_if_possible()
        for each in filled:
            each.undo()
        if before is not None and before == self._encoded_if_possible():
            return outcome  # those instances are not parts of the object
        problem = (
            f"{self._calls.name}.{call.method} is marked with @gong.read_only, but it changed the"
            f" object by filling the cached_property {filled[-1].name}. The change was undone. Use"
            " a plain property, or remove the mark"
        )
        return self._calls.raised(RuntimeError(problem))

    def _encoded_if_possible(self) -> bytes | None:
        self._before_encoding()
        with suppress(NotEncodable, MemoryError):  # the next comparison raises the alarm
            return self._encoded()
        return None

    def rejection(self, reason: str) -> bytes:
        """Return the outcome of a read that was not performed."""
        return self._calls.raised(Rejected(f"the call had no effect: {reason}"))

    def allow_audits(self, seconds: float) -> None:
        """Add the allowance for this much time."""
        limit = max(AUDIT_BYTES_MAX, 2 * self._size)  # a large object saves up, and may still grow
        self._audit_bytes = min(self._audit_bytes + seconds * AUDIT_BYTES_PER_S, limit)

    def _perform(self, call: Invocation) -> tuple[tuple[bytes, bytes], list[caches.Filled]]:
        began = time.monotonic()
        is_old = not self.offers.is_switched
        perform = partial(self._calls.perform, self._object, call, self._encoder, is_old=is_old)
        performed = caches.noting(perform)
        self._on_pause(call.method, time.monotonic() - began)
        return performed

    # ── Comparisons and snapshots ────────────────────────────────────────────────────────────

    def digest(self) -> int:
        """Return a digest of the object and of all outcomes. Raises NotEncodable.

        This encodes the whole object, and raises or ends the alarm.
        """
        with self._encoding():
            digest = self._digest()
            needs_capture = self.alarm or self.variables.unsaved()
        # The members can still be compared if only a snapshot is impossible.
        with suppress(NotEncodable):
            if needs_capture:
                self.capture()
        return digest

    def digest_quietly(self) -> int:
        """Return the same digest, but leave the alarm alone. Raises NotEncodable or MemoryError."""
        with self._pause():
            return self._digest()

    def _digest(self) -> int:
        if self.offers.is_switched:
            value, self._size = self._aside(self._encoder.digest, self._values(), ("self",))
        else:
            data = comparable(self._encoded())
            value, self._size = hashed(data), len(data)
        return value % DIGESTS

    def capture(self) -> bytes:
        """Encode the state, which is faster than to copy it. Raises NotEncodable, with the alarm."""
        with self._encoding():
            data = self._encoded()
            if problem := self.variables.problem():
                raise NotEncodable(problem)
            notes = {
                _OFFERS: self.offers.save(),
                _SHORTAGE: self.shortage.save(),
                _RELEASES: self.releases.save(),
            }
            # This copies the data, and so can also run out of memory.
            data = with_notes(data, {name: note for name, note in notes.items() if note})
        self.alarm = ""
        return data

    @contextmanager
    def _pause(self) -> Iterator[None]:
        """Announce and measure the pause for an encoding."""
        self._before_encoding()
        began = time.thread_time()
        try:
            with _without_collections():
                yield
        finally:
            self.encoding_s = time.thread_time() - began

    @contextmanager
    def _encoding(self) -> Iterator[None]:
        """Pause for an encoding, and raise the alarm if it fails."""
        try:
            with self._pause():
                yield
        except (NotEncodable, MemoryError) as error:
            reason = str(error)
            if isinstance(error, MemoryError):
                reason = "its encoding does not fit into memory"
            self.alarm = f"the state of {self._calls.name} cannot be saved: {reason}"
            self.alarm_version = self.version
            raise NotEncodable(self.alarm) from None

    def _aside[T](self, work: Callable[..., T], *arguments: object) -> T:
        """`__getstate__` and the text of a `Decimal` depend on the context too."""
        if self.offers.is_in_context:
            return self._context.run_aside(work, *arguments)
        return work(*arguments)

    def _values(self) -> list[Any]:
        return [self.version, self.outcomes, *self._initialized, self._object]

    def _encoded(self) -> bytes:
        values = self._values()
        old = None if self.offers.is_switched else self._encoder.old(values, ("self",))
        data = old or self._aside(self._encoder.encode, values, ("self",))
        self._size = len(data)
        return data

    def encode(self, captured: bytes) -> Iterator[bytes]:
        """Split a capture into the pieces of a snapshot."""
        yield FORMAT
        for start in range(0, len(captured), PIECE_BYTES):
            yield captured[start : start + PIECE_BYTES]

    def decode(self, pieces: Iterable[bytes]) -> Iterator[Any]:
        """Yield the decoded state as one part. Raises WireError or ClassMismatch."""
        pieces = iter(pieces)
        if (found := next(pieces, b"")) != FORMAT:
            raise MalformedFrame(f"expected the format {FORMAT!r}, found {found!r:.40}")
        data = b"".join(pieces)
        notes = notes_of(data)
        self._size = len(data)
        # A backup, which no member loads, may be restored with any release.
        if self.offers.me and self.releases.is_newer(notes.get(_RELEASES, b"")):
            yield None, notes  # this class may lack what the object holds, and will not use it
            return
        began = time.thread_time()
        load = partial(decode, self._calls.classes, data)
        offers = notes.get(_OFFERS, b"")
        part = self._context.run_aside(load) if was_in_context(offers) else load()
        self.encoding_s = time.thread_time() - began
        yield part, notes

    def restore(self, parts: Iterable[Any]) -> None:
        """Replace the state with the part that `decode` has produced."""
        [(values, notes)] = parts
        self._is_stale = values is None
        if values is not None:
            self.version, self.outcomes, *self._initialized, self._object = values
        self.offers.restore(notes.get(_OFFERS, b""))
        self.shortage.restore(notes.get(_SHORTAGE, b""))
        self.releases.restore(notes.get(_RELEASES, b""))
        self._empty_caches()  # they would take an equal instance for the one that was replaced
        self.alarm = ""


@cache
def _constants_of(kind: type) -> tuple[list[type], list[object]]:
    """Return the classes and the objects that the methods name, as they were before the first call."""
    reachable = Reachable(kind)
    return reachable.classes, reachable.objects()


def _parts(attributes: Iterable[str], methods: Iterable[str]) -> list[str]:
    return [f"attribute {name}" for name in attributes] + [f"method {name}" for name in methods]


def _of_another_class(name: str, lacking: list[str]) -> str:
    return f"the object is of another class{name}, which has the {lacking[0]}"


@contextmanager
def _without_collections() -> Iterator[None]:
    """An encoding creates many short-lived containers, for which Python would scan the whole heap."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()
