"""The application's object as a state machine.

The initial object comes through the log, like any change. If each member ran its own `__init__`, a member
that replays the log with a newer class would differ from one that has loaded a snapshot.
"""

import reprlib
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from typing import Any, Final

from gong.node.errors import ClassMismatch, MalformedFrame, NotEncodable
from gong.node.replicated.calls import CREATE, EXTEND, Calls, Invocation
from gong.node.replicated.reading import comparable
from gong.node.replicated.replay import ReplayMismatch
from gong.node.replicated.values import decode, encode
from gong.node.state_machine.digest import DIGESTS, hashed
from gong.node.state_machine.snapshot import PIECE_BYTES

FORMAT: Final = b"gong-object 1"
"""The first piece of a snapshot."""

AUDIT_BYTES_MAX: Final = 64 * 1024
AUDIT_BYTES_PER_S: Final = 32 * 1024
"""How much state is encoded to check that reads change nothing. That covers every read of a small
object under a light load, as during development, and bounds the cost under a heavy one.
"""
_AUDIT_OVERHEAD_BYTES: Final = 256


class ObjectState:
    """Owns the object. No reference to it, or to a part of it, leaves this class."""

    def __init__(self, calls: Calls) -> None:
        self._calls = calls
        self._object: object = None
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
        self.before_encoding: Callable[[], None] = lambda: None
        self._audit_bytes: float = AUDIT_BYTES_MAX
        self._suspects: set[str] = set()
        """The read-only methods that have changed the object. All of their calls are checked."""
        self.on_pause: Callable[[str, float], None] = lambda _what, _seconds: None
        """Called with the duration of each method."""

    def missing(self, initial: object) -> bytes | None:
        """Return the call that supplies what the object lacks of `initial`, if it lacks anything."""
        if self._object is None:
            return self._calls.encode(CREATE, (initial,), {})
        new = {k: v for k, v in self._attributes(initial).items() if k not in self._initialized}
        return self._calls.encode(EXTEND, (new,), {}) if new else None

    def _attributes(self, value: object) -> dict[str, Any]:
        """Return the attributes that are stored. `__getstate__` may leave some out."""
        shape = self._calls.classes.shape_of(value)
        attributes = shape.attributes(value)
        stored = value.__getstate__() if shape.has_hooks else attributes
        if not isinstance(stored, dict):
            return {}
        return {k: v for k, v in attributes.items() if k in stored and stored[k] is v}

    def execute(self, body: bytes) -> bytes:
        """Perform an update. Raises ClassMismatch, because skipping it would corrupt the object."""
        call = self._calls.decode(body)
        self._size += len(body)
        if call.method in (CREATE, EXTEND):
            self._initialize(call.method, *call.arguments)
            return b""
        try:
            outcome, agreed = self._perform(call)
        except MemoryError as error:
            given = [*map(reprlib.repr, call.arguments)]
            given += (f"{name}={reprlib.repr(value)}" for name, value in call.named.items())
            raise MemoryError(
                f"{self._calls.name}.{call.method}({', '.join(given)}) ran out of memory. This"
                " member has stopped, because the call may have succeeded on others. A restart"
                " repeats the call, so provide more memory, or make the method refuse these"
                " arguments on all members"
            ) from error
        self.outcomes = hashed(agreed, self.outcomes)
        self.version += 1
        if self.version == self.before_restart[0] and self.outcomes != self.before_restart[1]:
            failure = self._calls.last_failure
            raise ReplayMismatch(
                f"the calls in the log have other results than before the restart, so a method of"
                f" {self._calls.name} has changed or is not deterministic"
                + (failure and f" (the last exception was {failure})")
            )
        return outcome

    def _initialize(self, method: str, given: Any) -> None:  # noqa: ANN401 - depends on the method
        if method == EXTEND:
            shape = self._calls.classes.shape_of(self._object)
            new = [name for name in given if name not in self._initialized]
            present = shape.attributes(self._object)
            try:
                shape.set_attributes(self._object, {n: given[n] for n in new if n not in present})
            except AttributeError as error:
                raise ClassMismatch(f"another member has added an attribute: {error}") from error
            self._initialized += new
        elif self._object is None:
            self._object, self._initialized = given, list(self._attributes(given))

    def query(self, body: bytes) -> bytes:
        """Perform a read. If a check finds that it has changed the object, the change is undone."""
        call = self._calls.decode(body)
        if self._audit_bytes < self._size and call.method not in self._suspects:
            return self._perform(call)[0]
        before = self.capture()
        self._audit_bytes = max(self._audit_bytes - self._size - _AUDIT_OVERHEAD_BYTES, 0)
        outcome, _ = self._perform(call)
        with suppress(NotEncodable):  # the read has stored that value
            if self.capture() == before:
                return outcome
        self.restore([decode(self._calls.classes, before)])
        self._suspects.add(call.method)
        problem = (
            f"{self._calls.name}.{call.method} is marked with @gong.read_only, but it changed the"
            " object, for example by reading a missing key of a defaultdict. The change was undone"
        )
        return self._calls.raised(RuntimeError(problem))

    def allow_audits(self, seconds: float) -> None:
        """Add the allowance for this much time."""
        limit = max(AUDIT_BYTES_MAX, 2 * self._size)  # a large object saves up, and may still grow
        self._audit_bytes = min(self._audit_bytes + seconds * AUDIT_BYTES_PER_S, limit)

    def _perform(self, call: Invocation) -> tuple[bytes, bytes]:
        began = time.monotonic()
        performed = self._calls.perform(self._object, call)
        self.on_pause(call.method, time.monotonic() - began)
        return performed

    def digest(self) -> int:
        """Return a digest of the object and of all outcomes. This encodes the whole object."""
        return hashed(comparable(self.capture())) % DIGESTS

    def capture(self) -> bytes:
        """Encode the state, which is faster than to copy it. Raises NotEncodable."""
        self.before_encoding()
        began = time.thread_time()
        values = [self.version, self.outcomes, *self._initialized, self._object]
        try:
            data = encode(self._calls.classes, values, ("self",))
        except NotEncodable as error:
            raise NotEncodable(
                f"the state of {self._calls.name} cannot be saved: {error}. The log still has"
                " every call, so correct the class and start the members again"
            ) from None
        self._size, self.encoding_s = len(data), time.thread_time() - began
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
        data, began = b"".join(pieces), time.thread_time()
        part = decode(self._calls.classes, data)
        self._size, self.encoding_s = len(data), time.thread_time() - began
        yield part

    def restore(self, parts: Iterable[Any]) -> None:
        """Replace the state with the part that `decode` has produced."""
        [[self.version, self.outcomes, *self._initialized, self._object]] = parts
