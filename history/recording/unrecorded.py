"""Note when a method was first called without being recorded, and which key it could have changed."""

from collections.abc import Callable, Iterable
from typing import Any, Final

from gong.history.recording.calls import Signature

_KEYS_MAX: Final = 1_000
"""Further calls count for all keys, which bounds the header."""

_SPELLED: Final = (str, int, bytes)

type Note = tuple[str, str | None, int]
"""A method, the `spelling` of a key or None for all keys, and a time before the call."""


def spelling(key: object) -> str | None:
    """Return one text for the keys that a store may take for the same, or None if that is unknown."""
    if type(key) not in _SPELLED:
        return None
    return key.decode(errors="replace") if isinstance(key, bytes) else str(key)


def keys_among(arguments: Iterable[object]) -> list[str | None]:
    """Return the `spelling` of each argument that may name keys. None stands for any key."""
    return [spelling(one) for one in arguments if not isinstance(one, bool | float | None)]


class UnrecordedCalls:
    """The first unrecorded call of each method on each key."""

    def __init__(self, clock: Callable[[], int], on_note: Callable[[Note], None]) -> None:
        self._clock, self._on_note = clock, on_note
        self.key_parameters: Final = set[str]()
        """The names of the parameters that hold the keys of the recorded methods."""
        self._first_parameters: dict[str, str | None] = {}
        self._first: dict[tuple[str, str | None], int] = {}

    @property
    def notes(self) -> list[Note]:
        """The calls of this process."""
        return [(name, key, time) for (name, key), time in self._first.copy().items()]

    def note(self, name: str, keys: Iterable[str | None] = (None,)) -> None:
        """Note a call that is about to begin."""
        for key in keys if len(self._first) < _KEYS_MAX else (None,):
            if (name, key) not in self._first:
                time = self._first.setdefault((name, key), self._clock())
                self._on_note((name, key, time))

    def watching(self, proxy: object, name: str, method: Callable[..., Any]) -> Callable[..., Any]:
        """Return what notes the calls of a method. Merely looking it up, as `hasattr` does, changes nothing."""
        return method if (name, None) in self._first else _Watched(self, proxy, name, method)

    def note_call(self, name: str, method: Callable[..., Any], arguments: list[object]) -> None:
        """A method whose first parameter is that of a key concerns only the keys among its arguments."""
        if name not in self._first_parameters:
            self._first_parameters[name] = next(iter(Signature(method).parameters), None)
        has_key = arguments and self._first_parameters[name] in self.key_parameters
        if has_key and spelling(arguments[0]) is not None:
            self.note(name, keys_among(arguments))
        else:
            self.note(name)


class _Watched:
    """Stands for a method, also to `inspect` and `pickle`."""

    def __init__(
        self, calls: UnrecordedCalls, proxy: object, name: str, method: Callable[..., Any]
    ) -> None:
        self._calls, self._proxy, self._name, self.__wrapped__ = calls, proxy, name, method

    def __call__(self, /, *args: object, **kwargs: object) -> object:
        self._calls.note_call(self._name, self.__wrapped__, [*args, *kwargs.values()])
        return self.__wrapped__(*args, **kwargs)

    def __getattr__(self, name: str) -> object:
        return getattr(self.__wrapped__, name)

    def __reduce__(self) -> tuple[object, ...]:
        return getattr, (self._proxy, self._name)
