"""What `replica.object` is: a function for each method of the replicated class, and its operators."""

# ruff: noqa: ANN401 - the methods take and return any value

from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, NoReturn

from gong.node.replicated.calls import Calls


def _special(methods: Methods, name: str) -> Any:
    if name not in vars(methods):
        raise TypeError(f"the replicated class has no method {name}")
    return vars(methods)[name]


def _forwarded(name: str) -> Callable[..., Any]:
    """Python looks for a special method in the class, while the functions are in the instance."""

    def operator(methods: Methods, /, *arguments: Any, **named: Any) -> Any:
        return _special(methods, name)(*arguments, **named)

    return operator


def _not_awaitable(name: str) -> Callable[..., Any]:
    def operator(methods: Methods, /, *_arguments: Any) -> NoReturn:
        _special(methods, name)
        raise TypeError(f"Python cannot await this operator; write `await ….object.{name}(…)`")

    return operator


class Methods:
    """Has an async function for each method of the replicated class that can be called."""

    def __init__(self, calls: Calls, perform: Callable[..., Awaitable[bytes]]) -> None:
        vars(self).update({name: _method(calls, perform, name) for name in calls.methods})

    def __getattr__(self, name: str) -> Callable[..., Coroutine[Any, Any, Any]]:
        raise AttributeError(
            f"the replicated object has no public method {name!r}; it has {', '.join(vars(self))}"
        )

    def __setattr__(self, name: str, value: object) -> NoReturn:
        raise AttributeError(
            f"cannot set {name!r}: only its methods can change a replicated object"
        )

    def __iter__(self) -> NoReturn:
        # Python would otherwise call `__getitem__` with 0, 1, 2 and so on.
        raise TypeError("__iter__ is not replicated; call a method that returns the items")

    __getitem__ = _forwarded("__getitem__")
    __call__ = _forwarded("__call__")
    __next__ = _forwarded("__next__")
    __setitem__ = _not_awaitable("__setitem__")
    __delitem__ = _not_awaitable("__delitem__")
    __contains__ = _not_awaitable("__contains__")
    __len__ = _not_awaitable("__len__")

    def __bool__(self) -> bool:
        # Programs test the proxy in place of `is not None`, so `__len__` alone does not count.
        if "__bool__" in vars(self):
            _not_awaitable("__bool__")(self)
        return True

    def __enter__(self, *_arguments: object) -> NoReturn:
        # `as` would bind a copy of the object, and an exception cannot be an argument.
        raise TypeError("`with` is not replicated; call __enter__ and __exit__ by their names")

    __exit__ = __aenter__ = __aexit__ = __enter__


class BlockingMethods(Methods):
    """The same for blocking code, which has nothing to await."""

    __setitem__ = _forwarded("__setitem__")
    __delitem__ = _forwarded("__delitem__")
    __contains__ = _forwarded("__contains__")
    __len__ = _forwarded("__len__")

    def __bool__(self) -> bool:
        for name in ("__bool__", "__len__"):
            if name in vars(self):
                return bool(_special(self, name)())
        return True

    def __next__(self) -> Any:
        try:
            return _special(self, "__next__")()
        except RuntimeError as error:
            if isinstance(error.__cause__, StopIteration):  # it has passed through a coroutine
                raise error.__cause__ from None
            raise


def _method(
    calls: Calls, perform: Callable[..., Awaitable[bytes]], name: str
) -> Callable[..., Awaitable[Any]]:
    is_read = name in calls.read_only

    async def method(*arguments: object, **named: object) -> object:
        body = calls.encode(name, arguments, named)
        return calls.result(await perform(body, is_read=is_read))

    method.__name__ = name
    method.__qualname__ = f"{calls.name}.{name}"
    method.__doc__ = getattr(calls.kind, name).__doc__
    return method
