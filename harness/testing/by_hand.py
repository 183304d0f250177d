"""The client that `store.client()` returns, with which a test sends individual requests.

No call goes unchecked in silence:

    an operation of the test's model              is recorded in the test's history
    an operation of another built-in model        is recorded in a history for that model
    an operation that no model can record         leaves the test undecided
    any other public method                       is named in a note
"""

from collections.abc import Callable
from functools import partial, wraps
from inspect import iscoroutinefunction
from typing import Any, Final

from gong.checker import find_model
from gong.harness.cluster.run_keys import keys_of
from gong.harness.cluster.session import Session
from gong.harness.testing.loop import LoopThread
from gong.harness.testing.operations import has_key
from gong.harness.workloads import Request
from gong.harness.workloads.load import TXN
from gong.history.recording.stamps import Stamping, StampSlot, current_slot

_MODELS_BY_METHOD: Final = {
    "acquire": "mutex",
    "enqueue": "fifo-queue",
    "push": "stack",
    "insert": "priority-queue",
    "contains": "set",
    "remove": "set",
    "add": "counter",
    "put": "kv",
}
"""The method that identifies each model. Of two models that share an operation, the first counts."""


class SessionClient:
    """Makes a test's calls where the adapter's client needs them: on its thread or event loop.

    With `loop`, the caller is outside Trio, and async methods become blocking methods.
    """

    def __init__(self, session: Session, loop: LoopThread | None) -> None:
        vars(self).update(_session=session, _loop=loop)

    def __repr__(self) -> str:
        return repr(self._session.made)

    def __setattr__(self, name: str, value: object) -> None:
        setattr(self._session.made, name, value)

    def __getattr__(self, name: str) -> Any:  # noqa: ANN401 - whatever the client has
        session, loop = self._session, self._loop
        method = getattr(session.made, name)
        if not callable(method):
            return method
        is_async = iscoroutinefunction(method)

        @wraps(method)
        async def call(*args: object, **named: object) -> object:
            return await forward(current_slot(), args, named)

        async def forward(
            slot: StampSlot | None, args: tuple[Any, ...], named: dict[str, Any]
        ) -> object:
            send, restore = self._translated(name, method, args, named)
            if is_async:
                return restore(await session.on_loop(partial(_await_stamping, slot, send)))
            return restore(await session.in_thread(partial(_call_stamping, slot, send)))

        @wraps(method)
        def call_blocking(*args: object, **named: object) -> object:
            if loop is not None:
                return loop.run(forward, current_slot(), args, named)
            send, restore = self._translated(name, method, args, named)
            return restore(session.submit(partial(_call_stamping, current_slot(), send)).result())

        return call if is_async and loop is None else call_blocking

    def _translated(
        self, f: str, method: Callable[..., Any], args: tuple[Any, ...], named: dict[str, Any]
    ) -> tuple[Callable[[], Any], Callable[[Any], Any]]:
        """Return the call with the keys that a load would use, and how to restore its answer."""
        keys = keys_of(self._session.system, self._session.node)
        if keys is not None and f == TXN and args:
            request = Request(f, None, args[0])
            sent = keys.request(request).value
            return partial(method, sent, *args[1:], **named), partial(keys.answer, request)
        if keys is not None and has_key(f, method, args, named):
            if args:
                args = (keys.key(args[0]), *args[1:])
            else:
                first = next(iter(named))
                named = named | {first: keys.key(named[first])}
        return partial(method, *args, **named), lambda answer: answer


def _call_stamping(slot: StampSlot | None, send: Callable[[], object]) -> object:
    with Stamping(slot):
        return send()


async def _await_stamping(slot: StampSlot | None, send: Callable[[], Any]) -> object:
    with Stamping(slot):
        return await send()


class CheckedClient:
    """One of an adapter's clients, whose calls are recorded and checked when the test ends."""

    def __init__(
        self,
        client: object,
        model: str | None,
        record: Callable[[object, str | None], tuple[Any, Any]],
        note_unchecked: Callable[[str], None],
    ) -> None:
        """`record` returns a recording proxy of the client for a model, and its operations."""
        vars(self).update(unchecked=client, _record=record, _proxies=[record(client, model)])
        vars(self).update(_note_unchecked=note_unchecked)

    unchecked: Any
    """The client without recording, for calls that are not part of the test."""

    def __repr__(self) -> str:
        return f"<recorded {self.unchecked!r}>"

    def __setattr__(self, name: str, value: object) -> None:
        setattr(self.unchecked, name, value)

    def __getattr__(self, name: str) -> Any:  # noqa: ANN401 - whatever the client has
        found = getattr(self.unchecked, name)
        if not callable(found) or name.startswith("_") or name in {"close", "aclose"}:
            return found
        for proxy, operations in self._proxies:
            if name in operations:
                return getattr(proxy, name)
        for method, model in _MODELS_BY_METHOD.items():
            if hasattr(self.unchecked, method) and self._can_add(model, name):
                self._proxies.append(self._record(self.unchecked, model))
                return getattr(self._proxies[-1][0], name)

        @wraps(found)
        def call(*args: object, **named: object) -> object:
            self._note_unchecked(name)
            return found(*args, **named)

        return call

    def _can_add(self, model: str, name: str) -> bool:
        """Return whether the model has the operation, and shares none that the client records."""
        wanted = {f for f in find_model(model).operations if hasattr(self.unchecked, f)}
        return name in wanted and all(wanted.isdisjoint(taken) for _, taken in self._proxies)
