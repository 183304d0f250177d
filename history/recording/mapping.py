"""Describe which operation a method stands for, and turn the arguments of its calls into an invocation."""

from collections.abc import Callable, Mapping
from typing import Any, Final

from msgspec import Struct

from gong.history.event import Value
from gong.history.python_calls import PythonCall
from gong.history.recording.binding import ARGUMENTS, FIRST, Binding, take_key
from gong.history.recording.calls import (
    SCALARS,
    Given,
    Signature,
    arguments_of,
    is_same,
    listed,
    value_of,
)


class Call(Struct, frozen=True):
    """Describes how the calls of one method map to operations of a model."""

    f: str
    """The operation's name in the model."""
    value: Callable[..., Value] | None = None
    """A function that computes the operation's argument from the method's arguments.

    By default the argument is `None`, the method's only argument, or a list of its arguments. The
    key and parameters named `timeout`, `block` or `blocking` are left out, and for a built-in model
    so are the optional arguments that the operation does not take.
    """
    output: Callable[[Any], Value] | None = None
    """A function that computes the operation's result from the method's; by default it is the same."""
    key: Callable[..., Value] | str | None = None
    """A function that computes the key from the arguments, or the name of the key's parameter.

    By default, the whole history concerns one object.
    """
    answers: Mapping[type[BaseException], Value] = {}
    """Exceptions that stand for a result, each with that result: `{queue.Empty: None}`."""
    refuses: tuple[type[BaseException], ...] = ()
    """Exceptions that mean the operation certainly did not take effect: `(queue.Full,)`."""
    node: str | Callable[[], str | None] | None = None
    """The node that serves these calls, which explanations and reports name.

    If the node varies, give a function that returns its name. It is called after each call.
    """


class MethodCall(Call, frozen=True):
    """A `Call` whose operation is a method of the class that is the model."""

    is_instance: bool = False
    """Whether the recorded object is an instance of that class."""


class OperationCall(Call, frozen=True):
    """A `Call` for a model that is known to be no class, and so needs no names and types of arguments."""


class BlockCall(Call, frozen=True):
    """A `Call` for the beginning or the end of a `with` block on a lock."""


class Method:
    """A method that is recorded."""

    def __init__(self, name: str, function: Callable[..., Any], call: Call) -> None:
        """Raises TypeError if the method lacks the parameter that is to hold the key."""
        self.call: Final = call
        self.is_for_class: Final = isinstance(call, MethodCall)
        self._is_instance = isinstance(call, MethodCall) and call.is_instance
        self._signature = signature = Signature(function)
        if isinstance(call.key, str) and call.key not in (*signature.parameters, FIRST):
            names = ", ".join(signature.parameters) or "not available"
            raise TypeError(
                f"{name} has no parameter {call.key!r} to use as the key (its parameters are "
                f"{names}); name one of them, or pass a function that computes the key"
            )
        is_built_in = call.f in ARGUMENTS and not self.is_for_class
        self._binding = Binding(name, call.f, call.key, signature) if is_built_in else None
        has_default = self._binding is not None and self._binding.has_default and not call.output
        self.default: Final = self._binding.default if self._binding and has_default else None
        """Returns what a call returns if it finds nothing, if the caller can choose that."""
        self._usual_count = self._binding.usual_count if self._binding and not call.value else None
        self._has_no_options = len(signature.parameters) == self._usual_count and all(
            one.default is one.empty for one in signature.parameters.values()
        )
        self._keeps_arguments = not isinstance(call, OperationCall)

    def invocation(
        self, args: tuple[Any, ...], kwargs: dict[str, Any]
    ) -> tuple[Value, Value, PythonCall | None]:
        """Return the key, the value, and what a class needs beyond the value."""
        call, key = self.call, self.call.key
        has_named_key = isinstance(key, str)
        if call.value is not None and not has_named_key:
            return (
                key(*args, **kwargs) if callable(key) else None,
                call.value(*args, **kwargs),
                None,
            )
        is_usual = len(args) == self._usual_count and not kwargs
        if not is_usual or (has_named_key and type(args[0]) in (list, set)):
            return self._bound(args, kwargs)
        # The usual call needs no binding.
        pycall = None
        if self._keeps_arguments and not (
            self._has_no_options and SCALARS.issuperset(map(type, args))
        ):
            given = self._signature.bind(args, kwargs)
            pycall = self._python_call(given[1:] if has_named_key else given)
        if has_named_key:
            return args[0], value_of(args[1:]), pycall
        return key(*args) if callable(key) else None, value_of(args), pycall

    def _bound(
        self, args: tuple[Any, ...], kwargs: dict[str, Any]
    ) -> tuple[Value, Value, PythonCall | None]:
        call, key = self.call, self.call.key
        given = self._signature.bind(args, kwargs)
        if isinstance(key, str):
            key = take_key(key, call.f, given)
        elif key is not None:
            key = key(*args, **kwargs)
        if call.value is not None:
            return key, call.value(*args, **kwargs), None
        values = listed(given)
        if self._binding is not None:
            bound, unclear = self._binding.bound(given, key)
            is_other = len(bound) != len(values) or not all(map(is_same, bound, values))
            if is_other or unclear:
                arguments = arguments_of(given, is_copied=False)
                pycall = PythonCall(arguments=arguments, is_bound=is_other, unclear=unclear)
                return key, value_of(bound), pycall
        return key, value_of(values), self._python_call(given)

    def _python_call(self, given: list[Given]) -> PythonCall | None:
        if self.is_for_class or (self._keeps_arguments and not self._signature.are_plain(given)):
            arguments = arguments_of(given, is_copied=self.is_for_class)
            return PythonCall(arguments=arguments, is_instance=self._is_instance)
        return None
