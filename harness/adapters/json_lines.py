"""Call methods in another process, one JSON line at a time. See docs/databases/client-protocol.md."""

import json
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from functools import partial
from typing import Any, Final

import msgspec
from msgspec import UNSET

from gong.harness.adapters import NotExecuted, set_stamp

_QUOTED_BYTES: Final = 200


class RemoteError(Exception):
    """The other process reported an error, and the outcome of the operation is unknown."""


class ClientBug(TypeError):
    """The other process broke the protocol or reported a bug, which makes the run undecided."""


class _Line(msgspec.Struct, forbid_unknown_fields=True):
    """A greeting or a response."""

    methods: list[str] | None = None
    sources: dict[str, tuple[str, int, str] | None] = {}
    """Where an embedded store defines its methods, so that gong can look for mistakes in them."""
    private: bool = False
    """Whether an embedded store gives this client a connection of its own."""
    id: int | None = None
    result: Any = UNSET
    stamp: int | tuple[int | str, int] | None = None
    error: str | None = None
    definite: bool = False
    bug: bool = False


class JsonLinesClient(ABC):
    """A client with one method for each name in the greeting of the other process."""

    def __init__(self) -> None:
        """Wait for the greeting. If that fails, the client is closed."""
        self._requests = 0
        try:
            self._read_greeting()
        except BaseException:
            self.close()
            raise

    @abstractmethod
    def _exchange(self, request: bytes) -> bytes:
        """Send `request`, which may be empty, and return the next line."""

    @abstractmethod
    def close(self) -> None:
        """End the conversation. A second call does nothing."""

    def _read_greeting(self) -> None:
        greeting = _decode(line := self._exchange(b""))
        if greeting.error is not None:
            raise _error_of(greeting)
        if not greeting.methods:
            raise _invalid(line, 'expected a greeting such as {"methods": ["get", "put"]}')
        self.__sources__ = greeting.sources  # a public name could clash with a method
        self._is_private = greeting.private
        for name in greeting.methods:
            if name.startswith("_") or name in ("close", "served_by"):
                raise _invalid(line, f"the name {name} is reserved")
            setattr(self, name, self._method(name))

    def _method(self, f: str) -> Callable[..., Any]:
        return partial(self._call, f)

    def _call(self, f: str, *arguments: object) -> object:
        return self._result(f, self._exchange(self._request(f, arguments)))

    def _request(self, f: str, arguments: Sequence[object]) -> bytes:
        self._requests += 1
        return json.dumps({"id": self._requests, "f": f, "args": arguments}).encode() + b"\n"

    def _result(self, f: str, line: bytes) -> object:
        response = _decode(line)
        if response.id != self._requests:
            raise _invalid(line, f'expected "id": {self._requests}')
        if (response.result is UNSET) == (response.error is None):
            raise _invalid(line, f'expected either "result", which may be null, or "error" for {f}')
        if response.error is not None:
            raise _error_of(response)
        if (stamp := response.stamp) is not None:
            shard, number = (0, stamp) if isinstance(stamp, int) else stamp
            set_stamp(number, shard=shard)
        return response.result


def _decode(line: bytes) -> _Line:
    try:
        return msgspec.json.decode(line, type=_Line)
    except msgspec.ValidationError as error:
        raise _invalid(line, str(error)) from error
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise _invalid(line, "expected JSON; write logs to standard error") from error


def _invalid(line: bytes, problem: str) -> ClientBug:
    return ClientBug(
        f"the client wrote {line[:_QUOTED_BYTES].decode(errors='replace')!r}: {problem}"
    )


def _error_of(line: _Line) -> Exception:
    if line.definite:
        return NotExecuted(line.error)
    return ClientBug(line.error) if line.bug else RemoteError(line.error)
