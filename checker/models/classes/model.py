"""`ClassModel`: the model that copies an object of an ordinary class, and calls its methods."""

import builtins
import inspect
from collections.abc import (
    Hashable,
    ItemsView,
    Iterable,
    Iterator,
    KeysView,
    Sequence,
    ValuesView,
)
from contextlib import suppress
from functools import cache
from typing import Any, Final, NoReturn

from msgspec import Struct

from gong.checker.model import (
    ILLEGAL,
    UNKNOWN,
    Action,
    Model,
    Running,
    State,
    as_written,
    copy_with,
)
from gong.history import Outcome
lazy from gong.checker.errors import CheckerError, ModelError, StepError, VariantError
lazy from gong.checker.limits import LimitReached, check_time, spend, watched
lazy from gong.checker.model import actions_of, objects_of
lazy from gong.checker.models.classes.binding import Binder
lazy from gong.checker.models.classes.calls import (
    BLOCK_METHODS,
    Arguments,
    Bound,
    ExitParameters,
    Parameters,
    returns_nothing,
)
lazy from gong.checker.models.classes.iterations import hides_order
lazy from gong.checker.models.classes.locks import LOCKS, WouldWait
lazy from gong.checker.models.classes.orders import observed, without_order
lazy from gong.checker.models.classes.results import (
    Acknowledgement,
    Elements,
    Raised,
    Response,
    UnrecordableError,
    as_recorded,
    block_result,
    plain_match,
    readable,
)
lazy from gong.checker.models.classes.snapshots import Snapshot, UncopyableError, restored, snapshot
lazy from gong.checker.rows import by_responses, field, first_of_each, possible, taken
lazy from gong.checker.support.user_code import described, place_in_user_code, place_of_definition
lazy from gong.checker.values import Value, show, token
lazy from gong.history import Operation
lazy from gong.history.formats.structs import is_zero
lazy from gong.history.python_calls import PythonCall
lazy from gong.history.rich_values import Instance, fields_in
lazy from gong.introspection.lazy_imports import loaded
lazy from gong.introspection.parts import constants_of
lazy from gong.methods import is_read_only, operations_of

_BUGS: Final = (
    AttributeError, ImportError, MemoryError, NameError, NotImplementedError, RecursionError,
    TypeError,
)  # fmt: skip
"""These exceptions are mistakes in a method. With any other, the method refuses the call."""

_STEP_WORK: Final = 20
_BYTES_PER_WORK: Final = 10
"""The work of a step, in about microseconds, grows with the snapshot."""

_REMEMBERED_MAX: Final = 500

_PREDICTING_MAX: Final = 300
"""The number of calls of each method that predict whether it iterates over a dictionary."""

_SCALARS: Final = frozenset({type(None), bool, int, str})
_DATA: Final = _SCALARS | {list, tuple, dict}
_NEVER_REQUESTS: Final = frozenset({int, list})

_UNKNOWN_OUTCOME: Final = Outcome.UNKNOWN
"""Looking up a member of an enumeration is slow for something that is done for each operation."""


class _Transition(Struct):
    value: object
    """The object after a call. Nothing changes it any more, so `result` may refer to its parts."""
    result: Value
    after: Snapshot | None = None


def model_of(kind: type, /, *arguments: object, **named: object) -> Model:
    """Return the model whose operations are the public methods of an ordinary class.

    An operation's `f` names the method. Its `value` is the argument, or the list of the arguments if
    the method has several parameters. The method changes the object and returns the response. Each
    key of a history has an object of its own, which starts as `kind(*arguments, **named)`.

    Raises:
        ModelError: the class has no public method, or its object cannot be created or copied.
    """
    if not isinstance(kind, type):
        raise ModelError(f"expected a class, found {kind!r:.80}")
    if issubclass(kind, Model):
        return kind(*arguments, **named)
    return ClassModel(kind, arguments, named)


class ClassModel(Model):
    """A state is a `Snapshot`. Each step restores an object, calls one method, and takes a new snapshot."""

    def __init__(self, kind: type, arguments: tuple[object, ...], named: dict[str, object]) -> None:
        self.kind: Final = kind
        self.arguments: Final = arguments, named
        names = operations_of(kind)
        vars(self).update(name=kind.__name__, operations=names)
        if not names:
            raise ModelError(f"the class {self.name} has no public method, so it has no operations")
        self.initial = self._snapshot(self.new_object(), "__init__")
        self.created: Final[Snapshot] = self.initial
        """The object as its constructor left it, also in a variant."""
        self._unordered: tuple[str, ...] = ()
        """The attributes whose order `initial` does not keep."""
        self._iterated: set[str] = set()
        """The attributes over which a method has iterated unexpectedly. The variants share this set."""
        self._transitions: dict[Hashable, _Transition] = {}
        """The latest calls. A search asks for one call with each of the results that it has in the history."""
        self.updates: Final[set[str]] = set()
        """The methods that have been seen to change an object. The variants share this set."""
        self._copied: set[str] = set()
        """The methods that have passed `_reject_held_lock`."""
        sample = restored(self.initial)
        self._parameters = {f: Parameters(f, getattr(sample, f)) for f in names}
        self._binder = cache(lambda: Binder(kind.__module__))
        if "__exit__" in names:
            self._parameters["__exit__"] = ExitParameters(sample.__exit__, self.binder.decoder)
        self._direct = {f: one.direct_types() for f, one in self._parameters.items()}
        self._fitting: set[tuple[str, type, int]] = set()
        """The methods, each with a type in `_direct` and a length, whose values are known to fit."""
        self._constants = constants_of(kind)
        self._observers = frozenset(f for f in names if is_read_only(kind, f))
        self._silent = frozenset(f for f in names if returns_nothing(getattr(kind, f)))
        self._async = frozenset(f for f in names if inspect.iscoroutinefunction(getattr(kind, f)))

    def __reduce__(self) -> tuple[object, ...]:
        return _variant, (self.kind, *self.arguments, self._unordered)

    def __repr__(self) -> str:
        return f"gong.model_of({self.name})"

    @property
    def binder(self) -> Binder:
        """It is created on demand, because only recorded calls need it. The variants share it."""
        return self._binder()

    @property
    def missing_classes(self) -> Iterable[str]:
        """The types of recorded arguments that the model's file does not import."""
        return self.binder.decoder.missing if self._binder.cache_info().currsize else ()

    def new_object(self) -> object:
        """Call the constructor."""
        arguments, named = restored(self._snapshot(self.arguments, "__init__"))
        try:
            return self.kind(*arguments, **named)
        except Exception as why:
            place = place_in_user_code(why)
            advice = (
                "" if place else ". Give its parameters defaults, or pass them to gong.model_of"
            )
            raise ModelError(
                f"cannot create a {self.name}: {described(why)} "
                f"({place or self.place('__init__')}){advice}"
            ) from why

    def with_initial(self, value: Value) -> Model:
        """Pass the value to the constructor, as the value of an operation is passed to a method."""
        parameters = Parameters(self.name, self.kind)
        if (problem := parameters.problem(value)) is not None:
            raise ModelError(f"the initial value is passed to the constructor, but {problem}")
        arguments, named = parameters.arguments(value)
        return ClassModel(self.kind, tuple(arguments), named)

    def reading(self, operations: Iterable[Operation]) -> Model:
        """Return a variant that ignores the order of the dictionaries over which no method iterates.

        One run of the operations predicts which those are. If a step of the variant proves that wrong, it
        raises `VariantError`, the check uses this model instead, and later variants keep that order.
        """
        names = [name for name in self.dictionaries() if name not in self._iterated]
        if self._unordered or not names:
            return self
        iterated = self.iterated(operations)
        left = tuple(name for name in names if name not in iterated)
        return self.without_orders(left) if left else self

    def iterated(self, operations: Iterable[Operation]) -> list[str]:
        """Return the `dictionaries` over which a method iterates in one run of the operations."""
        start, seen = self.without_orders(tuple(self.dictionaries())).initial, list[str]()
        objects: dict[Hashable, object] = {}
        given = operations if isinstance(operations, Sequence) else [*watched(operations)]
        ordered = by_responses(possible(given, self.operations))
        families = [*zip(field(ordered, "f"), map(type, field(ordered, "output")), strict=True)]
        tried = taken(ordered, first_of_each(families, _PREDICTING_MAX))
        for part, action in zip(
            objects_of(tried, self), watched(actions_of(tried, self)), strict=True
        ):
            if part not in objects:
                objects[part] = restored(start)
            with suppress(StepError):  # this need not be a valid order
                self._watched_call(objects[part], action, seen)
                self._reject_held_lock(objects[part], action.f)
        return list(dict.fromkeys(seen))

    def dictionaries(self) -> list[str]:
        """Return the attributes that start with a dictionary to which nothing else refers."""
        found = []
        for name, part in getattr(restored(self.initial), "__dict__", {}).items():
            if without_order(name, part) is not None:
                value = restored(self.initial)
                vars(value)[name] = vars(value)[name].copy()
                found += [name] if snapshot(value) == self.initial else []
        return found

    def without_orders(self, names: tuple[str, ...]) -> ClassModel:
        """Return the variant in whose states these attributes are `Unordered`."""
        value = restored(self.initial)
        for name in names:
            vars(value)[name] = without_order(name, vars(value)[name])
        return copy_with(self, initial=snapshot(value), _unordered=names)

    def __copy__(self) -> ClassModel:
        other = object.__new__(ClassModel)
        vars(other).update(vars(self))
        return other

    def place(self, f: str) -> str:
        """Return the file and line of a method, or else the name of the class."""
        method = inspect.unwrap(getattr(self.kind, f, self.kind))
        place = place_of_definition(method)
        return self.kind.__qualname__ if place is None or place.startswith("<") else place

    def _action_from(  # noqa: PLR0917 - `map` passes them by position
        self,
        f: str,
        value: Value,
        output: Value,
        key: Value,
        outcome: Outcome,
        pycall: PythonCall | None,
    ) -> Action:
        """Leave out what recorders merely repeat: a result as the argument, or an argument as the result."""
        recorded = output
        if outcome is _UNKNOWN_OUTCOME:
            output = UNKNOWN
        if (parameters := self._parameters.get(f)) is None:
            return Action(f, value, output, key)
        if (
            pycall is not None
            and (pycall.raised is not None or pycall.cas)
            and outcome is Outcome.OK
        ):
            output = self._exact_result(pycall, Action(f, value, output, key))
        has_result = output is not None and output is not UNKNOWN
        if has_result and f in self._silent and acknowledges(output, value):
            output = None
        if pycall is not None and pycall.arguments is not None:
            value = self._binder().value(parameters, pycall.arguments, value)
        elif value is None:
            pass
        elif type(value) not in _NEVER_REQUESTS and parameters.is_request(value):
            value = parameters.unpacked(value, key)
            if f in self._silent and output is not UNKNOWN and is_zero(output):
                output = None
            elif isinstance(output, dict):
                output = Response(output)
        elif parameters.are_none and (value in ([], {}) or token(value) == token(recorded)):
            value = None
        return Action(f, value, output, key)

    def _exact_result(self, call: PythonCall, action: Action) -> Value:
        if call.raised is not None:
            return Raised(call.raised)
        if action.output is not True:
            return action.output
        # A client may acknowledge a cas in another way than a model that answers true or false.
        returned = None if call.cas == "null" else action.value
        return Acknowledgement(returned) if self._refuses_with_false(action.f) else returned

    def _refuses_with_false(self, f: str) -> bool:
        """Whether the method returns False if it gets arguments that equal nothing."""
        method = getattr(restored(self.created), f)
        with suppress(Exception, WouldWait):  # it need not expect them
            return method(*(object() for _ in self.parameters_of(f))) is False
        return False

    def problem(self, action: Action) -> str | None:
        """Check the arguments, and that the method can have a result if one was recorded."""
        f, output, kind = action.f, action.output, type(action.value)
        shape = f, kind, len(action.value) if kind is list else 0
        if shape in self._fitting and (output is None or f not in self._silent):
            return None
        problem = self._parameters[f].problem(action.value)
        if problem is None and kind in self._direct[f] and f not in self._async:
            self._fitting.add(shape)
        # The arguments may not have fitted the object either.
        if problem and output == Raised("TypeError"):
            problem = None
        if f in self._async:
            problem = f"{self.name}.{f} is async, but a model's methods must be ordinary methods"
        elif f in self._silent and output not in (None, UNKNOWN) and not self._is_error(f, output):
            problem = (
                f"{f} returned {show(output)}, but {self.name}.{f} never returns a value. Let the "
                "method return the response"
            )
        return problem and f"{problem} ({self.place(f)})"

    def _is_error(self, f: str, output: Value) -> bool:
        """Whether a result is the name of an exception that the method's module can refer to."""
        if type(output) is Raised:
            return True
        if not isinstance(output, str):
            return False
        names = inspect.unwrap(getattr(self.kind, f)).__globals__
        found = loaded(names, output) if output in names else vars(builtins).get(output)
        return isinstance(found, type) and issubclass(found, Exception)

    def fits(self, f: str, count: int) -> bool:
        """Whether the method can be called with this many arguments."""
        return f in self._parameters and self._parameters[f].accept(count)

    def parameters_of(self, f: str) -> list[str]:
        """Return the names of the method's parameters."""
        signature = self._parameters[f].signature
        return [] if signature is None else list(signature.parameters)

    def returns(self, f: str) -> bool:
        """Whether the method can return another value than None."""
        return f not in self._silent

    def describe(self, action: Action) -> str:
        """Say that an exception was raised, and not returned."""
        if type(action.output) is not Raised:
            return super().describe(action)
        request = action.f if action.value is None else f"{action.f} {show(action.value)}"
        return f"{request} raised {action.output.name}"

    def exception_of(self, value: object, action: Action) -> Exception | None:
        """Call the method on this very object, and return the exception that it raises, of any class."""
        try:
            self._performed(value, action)
        except LimitReached:
            raise
        except WouldWait:  # a search need not try a call whose outcome stays unknown
            self._reject_wait(action.f)
        except Exception as why:
            return why
        self._reject_held_lock(value, action.f)
        return None

    def _reject_wait(self, f: str) -> NoReturn:
        raise StepError(
            f"{self.name}.{f} waits for another thread ({self.place(f)}), but gong calls one "
            "method at a time. Check the history against a class that raises an exception where "
            "this one waits"
        ) from None

    def _reject_held_lock(self, value: object, f: str) -> None:
        """A lock that a method creates is real until it is copied, so the next call could hang on it."""
        if f not in self._copied:
            self._snapshot(value, f)
            self._copied.add(f)

    def is_observer(self, action: Action) -> bool:
        """Whether the method is marked with `read_only`."""
        return action.f in self._observers

    def step(self, state: State, action: Action) -> State:
        """Call the method on a copy, and compare its result with the recorded one."""
        known = self._transition(state, action)
        if not self.matches(known.result, action):
            return ILLEGAL
        known.after = known.after or self._snapshot(known.value, action.f)
        return known.after

    def compared(self, state: Snapshot, action: Action) -> tuple[State, Value]:
        """Return the result of `step`, and what the method returned, in the form of the recorded result."""
        result = self._recorded(self._transition(state, action).result, action)
        return self.step(state, action), result

    def _transition(self, state: Snapshot, action: Action) -> _Transition:
        spend(_STEP_WORK + len(state.data) // _BYTES_PER_WORK)
        name = state, action.f, _identity_of(action.value)
        if (known := self._transitions.get(name)) is None:
            value = restored(state)
            known = _Transition(value, self.returned(value, action))
            if action.f in self._observers:
                self._check_unchanged(state, value, action)
                known.after = state
            if len(self._transitions) >= _REMEMBERED_MAX:
                self._transitions.clear()
            self._transitions[name] = known
        return known

    def allows(self, value: object, action: Action) -> bool:
        """Call the method on this very object, which began as `created`. Return whether its result fits."""
        result, output = self._call(value, action), action.output
        if type(result) is type(output) and type(result) in _SCALARS:
            return result == output  # type: ignore[no-any-return]  # scalars give a bool
        return output is UNKNOWN or self.matches(result, action)

    def matches(self, result: Value, action: Action) -> bool:
        """Whether what a method has returned is the action's result."""
        if (found := plain_match(result, action.output)) is not None:
            return found
        return is_match(self._recorded(result, action), action.output)

    def call(self, value: object, action: Action) -> Value:
        """Call the method on this very object. Return a copy of its result, or `Raised`.

        Raises:
            VariantError: see `reading`.
            StepError: the method has a bug.
        """
        return self._recorded(self.returned(value, action), action)

    def arguments_of(self, action: Action) -> Arguments:
        """Return copies of the arguments that the method gets."""
        return self._parameters[action.f].arguments(action.value)

    def running(self) -> Running:
        """Return one object, on which an order is replayed without any copy."""
        return _RunningObject(self)

    def returned(self, value: object, action: Action) -> Value:
        """Like `call`, but return the result itself, which may be a part of the object."""
        seen: list[str] = []
        try:
            return self._watched_call(value, action, seen)
        finally:
            if seen:
                self._iterated.update(seen)
                raise VariantError(f"{self.name}.{action.f} iterates over self.{seen[0]}")

    def _recorded(self, result: Value, action: Action) -> Value:
        if action.output is UNKNOWN or type(result) is Raised:
            return result if type(result) is Raised else None
        if type(action.output) is Instance and (type(result) is object or type(result) in LOCKS):
            # It stands for any object, unless it is a sentinel. `input.identities` tells such objects apart.
            return result if id(result) in self._constants else action.output
        try:
            return as_recorded(result, action.output)
        except (UnrecordableError, RecursionError) as why:
            what = "a cycle" if isinstance(why, RecursionError) else f"an object of the type {why}"
            raise ModelError(
                f"the result of {self.name}.{action.f} has {what}, which a history cannot hold. "
                f"Return the data that the client receives ({self.place(action.f)})"
            ) from None
        except CheckerError, LimitReached:
            raise
        except Exception as why:  # a container's own methods have run
            raise StepError(
                f"the result of {self.name}.{action.f} cannot be read: {described(why)} "
                f"({place_in_user_code(why) or self.place(action.f)})"
            ) from why

    def _performed(self, value: object, action: Action) -> Value:
        arguments, named = self._parameters[action.f].arguments(action.value)
        result = getattr(value, action.f)(*arguments, **named)
        if action.f in BLOCK_METHODS:
            result = block_result(action.f, result, value)
        return result if type(result) in _DATA else _read_once(result)

    def _watched_call(self, value: object, action: Action, seen: list[str]) -> Value:
        """Add the `Unordered` dictionaries whose order the method may have seen to `seen`."""
        iterated: list[str] = []
        outer = observed.set(iterated)
        try:
            result = self._call(value, action)
            # The proof covers one complete iteration. A second one comes from other code, such as a
            # property of an item, and an exception shows which item was the first to raise one.
            is_covered = len(iterated) == 1 and type(result) is not Raised
            is_read = action.f in self._observers
            if is_covered and is_read and hides_order(value, action.f, iterated[0]):
                iterated.clear()
            return result
        finally:
            observed.reset(outer)
            seen += iterated

    def _call(self, value: object, action: Action) -> Value:
        f, given = action.f, action.value
        try:
            if (kind := type(given)) not in self._direct[f]:
                return self._performed(value, action)
            # Most calls have only scalar arguments, which need no copy.
            if given is None:
                result = getattr(value, f)()
            elif kind is not list:
                result = getattr(value, f)(given)
            elif _SCALARS.issuperset(map(type, given)):
                result = getattr(value, f)(*given)
            else:
                return self._performed(value, action)
            return result if type(result) in _DATA else _read_once(result)
        except LimitReached:
            raise
        except WouldWait:
            self._reject_wait(action.f)
        except _BUGS as why:
            if action.output == Raised(type(why).__name__):  # the object has raised it too
                return action.output
            call = action.f if action.value is None else f"{action.f} {show(action.value)}"
            raise StepError(
                f"the model {self.name} failed on {call}: {described(why)} "
                f"({place_in_user_code(why) or self.place(action.f)})"
            ) from why
        except Exception as why:
            return Raised(type(why).__name__)

    def _snapshot(self, value: object, f: str) -> Snapshot:
        try:
            return snapshot(value)
        except UncopyableError as why:
            names = (name for name, part in _attributes(value).items() if not _can_copy(part))
            where = next((f"self.{name}" for name in names), "it")
            raise ModelError(
                f"the state of the model {self.name} cannot be copied after {f}, because {where} "
                f"holds {why} ({self.place(f)}). gong calls one method at a time on copies of the "
                "object, so a model may hold only data and free locks, and no files or connections"
            ) from None

    def _check_unchanged(self, state: Snapshot, after: object, action: Action) -> None:
        if self._snapshot(after, action.f) == state:
            return
        # Compare one object with itself, because a restored object may have another snapshot.
        value = restored(state)
        before = snapshot(value)
        self.call(value, action)
        if snapshot(value) != before:
            self._reject_write(restored(before), value, action)

    def _reject_write(self, before: object, after: object, action: Action) -> NoReturn:
        old, new = _attributes(before), _attributes(after)
        changed = (n for n in new if n not in old or snapshot(old[n]) != snapshot(new[n]))
        name = next(changed, None)
        advice = "Remove the mark, or the change"
        if hasattr(new.get(name or ""), "default_factory"):
            advice = "Reading a missing key of a defaultdict adds that key, so use `get`"
        raise ModelError(
            f"{self.name}.{action.f} is marked with @gong.read_only, but it changed "
            f"{'the object' if name is None else f'self.{name}'} ({self.place(action.f)}). {advice}"
        )

    def describe_state(self, state: State) -> str:
        """Show the attributes, as in `Seats(taken={"1A": "Ann"})`."""
        if not isinstance(state, Snapshot):
            return show(state)
        value = restored(state)
        shown = readable(value)
        if fields_in(value) is None or not isinstance(shown, dict) or isinstance(value, dict):
            return show(shown)
        return f"{self.name}({', '.join(f'{name}={show(item)}' for name, item in shown.items())})"


class _RunningObject(Running):
    def __init__(self, model: ClassModel) -> None:
        self._own, self._value = model, restored(model.created)

    def play(self, action: Action) -> bool:
        check_time()
        return self._own.allows(self._value, action)


def _read_once(result: Value) -> Value:
    """Reading a view can change the object, as it does an LRU cache. A recording reads it once too."""
    if isinstance(result, KeysView | ItemsView):
        return Elements(result)
    return list(result) if isinstance(result, Iterator | ValuesView) else result


def _variant(
    kind: type, arguments: tuple[object, ...], named: dict[str, object], unordered: tuple[str, ...]
) -> ClassModel:
    return ClassModel(kind, arguments, named).without_orders(unordered)


def place_of_model(model: Model, f: str) -> str | None:
    """Return the file and line of the code with which a user's model handles an operation."""
    own = class_model(model)
    return place_of_definition(model.step) if own is None else own.place(f)


def class_model(model: Model) -> ClassModel | None:
    """Return the model of an ordinary class that `model` is or runs from another state, or None."""
    written = as_written(model)
    return written if isinstance(written, ClassModel) else None


def is_match(result: Value, output: Value) -> bool:
    """Whether the result of `ClassModel.call` is the recorded one. An exception is recorded by name."""
    if output is UNKNOWN:
        return True
    if type(result) in _SCALARS and type(output) is type(result):
        return bool(result == output)
    if type(result) is Raised:
        return bool(output in (result, result.name))
    if type(result) is list and type(output) is list and len(result) != len(output):
        return False
    return token(result) == token(output)


def _identity_of(value: Value) -> Hashable:
    """Return a key that tells apart all arguments that a method can tell apart, or a new one."""
    if type(value) in _SCALARS:
        return type(value).__name__, value
    if type(value) is list and _SCALARS.issuperset(map(type, value)):
        return "list", repr(value)
    return value if type(value) is Bound else object()


def acknowledges(output: Value, value: Value) -> bool:
    """Whether a result only says that the operation took effect."""
    return (
        output is True
        or output in ("ok", "Ok", "OK", {"Ok": None})
        or token(output) == token(value)
    )


def _attributes(value: object) -> dict[str, Any]:
    return fields_in(value) or {}


def _can_copy(value: object) -> bool:
    try:
        snapshot(value)
    except UncopyableError:
        return False
    return True
