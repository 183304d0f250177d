"""Pass the arguments of a recorded call to the model's method, as the object got them.

An argument goes to the parameter of the same name, or else to the next parameter that has none. The model
may lack a parameter that the call left at its default, and one that only says how long to wait.
"""

from collections.abc import Hashable, Iterator, Sequence
from inspect import BoundArguments, Parameter, Signature
from typing import Final

lazy from gong.checker.models.classes.calls import Arguments, Bound, Parameters
lazy from gong.checker.values import Value
lazy from gong.history.python_calls import WAIT_PARAMETERS, Argument
lazy from gong.history.typed_values import Decoder, encoded, opaque_parts

_EXACT: Final = frozenset({type(None), bool, int, str})
"""Equal tokens of these types mean equal arguments. That is not so for 1 and 1.0, or for dictionaries."""

_WITH_DEFAULT: Final = frozenset({"default", "same"})
"""The roles in which the value of an argument has a say in where it goes."""

_REMEMBERED_MAX: Final = 20_000


class _MisfitError(Exception):
    """The message completes a sentence about the call."""


class _Place(int):
    """Stands for the value of the recorded argument at this position."""


class _Form:
    """Where the arguments go in all calls that have the same names, roles and defaults."""

    def __init__(self, signature: Signature | None, recorded: Sequence[Argument]) -> None:
        places = [
            (name, role, value if role in _WITH_DEFAULT else _Place(at))
            for at, (name, role, value) in enumerate(recorded)
        ]
        self.misfit: str | None = None
        try:
            self._by_position, self._by_name = _bound(signature, places)
        except _MisfitError as why:
            self.misfit = str(why)
            self._by_position, self._by_name = _as_given(places)

    def arguments(self, recorded: Sequence[Argument]) -> Arguments:
        """Return the arguments of one such call."""
        by_position = [
            recorded[one][2] if type(one) is _Place else one for one in self._by_position
        ]
        if not self._by_name:
            return by_position, {}
        return by_position, {
            name: recorded[one][2] if type(one) is _Place else one
            for name, one in self._by_name.items()
        }


class Binder:
    """Binds the calls for one class."""

    def __init__(self, module: str) -> None:
        self.decoder: Final = Decoder(module)
        self._forms: dict[Hashable, _Form] = {}
        self._known: dict[tuple[int, int], tuple[object, Value]] = {}
        """The calls that are not plain, for which each stage of a check asks again. An entry keeps its
        call, and so its `id`, alive."""

    def value(self, parameters: Parameters, recorded: Sequence[Argument], value: Value) -> Value:
        """Return the value of the action: the operation's own `value` if that means the same, or a `Bound`."""
        if _repeats_value(parameters, recorded, value):
            return value
        name = id(parameters), id(recorded)
        if (known := self._known.get(name)) is not None:
            return known[1]
        form = self._form(parameters, recorded)
        arguments = form.arguments(recorded)
        if form.misfit is None and _is_plain(arguments, parameters, value):
            return value
        if form.misfit is None or not _is_regrouped(parameters, recorded, value):
            value = self._checked(arguments, value, form.misfit or _used_up(recorded))
        _remember(self._known, name, (recorded, value))
        return value

    def _form(self, parameters: Parameters, recorded: Sequence[Argument]) -> _Form:
        outline = [
            (name, role, repr(value)) if role in _WITH_DEFAULT else (name, role)
            for name, role, value in recorded
        ]
        if (form := self._forms.get(key := (parameters, *outline))) is None:
            _remember(self._forms, key, form := _Form(parameters.signature, recorded))
        return form

    def _checked(self, arguments: Arguments, value: Value, problem: str | None) -> Bound:
        bound = Bound(arguments, self.decoder, value)
        try:
            bound.decoded()
        except ValueError as why:
            problem = f"cannot be repeated: {why}"
        bound.problem = problem
        return bound


def _remember[Key, Item](known: dict[Key, Item], key: Key, item: Item) -> None:
    if len(known) >= _REMEMBERED_MAX:
        known.clear()
    known[key] = item


def _repeats_value(parameters: Parameters, recorded: Sequence[Argument], value: Value) -> bool:
    """A shortcut for the usual call, which passes the scalars of `value` to all parameters, by position."""
    names = parameters.positional
    if names is None or len(names) != len(recorded):
        return False
    if not names:
        return value is None
    items = [value] if len(names) == 1 else value
    if type(items) is not list or len(items) != len(names):
        return False
    for at, (name, role, given) in enumerate(recorded):
        kind, item = type(given), items[at]
        if name != names[at] or role != "position" or kind not in _EXACT:
            return False
        if type(item) is not kind or item != given:
            return False
    return True


def _is_plain(arguments: Arguments, parameters: Parameters, value: Value) -> bool:
    kinds = [*map(type, arguments[0])]
    if arguments[1] or not _EXACT.issuperset(kinds):
        return False
    meant = parameters.arguments(value)
    return [*map(type, meant[0])] == kinds and meant == arguments


def _used_up(recorded: Sequence[Argument]) -> str | None:
    for part in opaque_parts([value for _, role, value in recorded if role != "default"]):
        if isinstance(part.original, Iterator) and part.copy() is part.original:
            name = type(part.original).__name__
            return f"cannot be repeated, because a {name} can be read only once. Pass a list"
    return None


def _is_regrouped(parameters: Parameters, recorded: Sequence[Argument], value: Value) -> bool:
    """Whether one side takes as one value what the other takes in parameters of other names."""
    if parameters.signature is None or parameters.problem(value) is not None:
        return False
    own = parameters.signature.parameters
    given = [name for name, role, _ in recorded if role != "default"]
    given = [name for name in given if name not in WAIT_PARAMETERS]
    is_packed = len(own) == 1 and len(given) > 1
    is_spread = len(own) > 1 and len(given) == 1
    return (is_packed or is_spread) and own.keys().isdisjoint(given)


def _as_given(recorded: Sequence[Argument]) -> Arguments:
    """Repeat the call without regard to the model's parameters."""
    by_position, by_name, has_gap = list[Value](), dict[str, Value](), False
    for name, role, value in recorded:
        if role == "default":
            has_gap = True
        elif name is not None and (has_gap or role == "extra"):
            by_name[name] = value
        else:
            by_position.append(value)
    return by_position, by_name


def _bound(signature: Signature | None, recorded: Sequence[Argument]) -> Arguments:
    if signature is None:  # many methods of built-in types have none
        return _as_given(recorded)
    filling = _Filling(signature, recorded)
    for argument in recorded:
        filling.add(*argument)
    return filling.arguments()


class _Filling:
    """The parameters of the model's method, while they receive the arguments of one call."""

    def __init__(self, signature: Signature, recorded: Sequence[Argument]) -> None:
        self._signature = signature
        by_kind = {one.kind: name for name, one in signature.parameters.items()}
        self._rest = by_kind.get(Parameter.VAR_POSITIONAL)
        self._named_rest = by_kind.get(Parameter.VAR_KEYWORD)
        self._own = {
            name: one
            for name, one in signature.parameters.items()
            if name not in (self._rest, self._named_rest)
        }
        self._namesakes = self._named_by_chance(recorded)
        named = {name for name, role, _ in recorded if self._takes(name, role)}
        self._free = [one for name, one in self._own.items() if name not in named]
        self._filled: dict[str, Value] = {}

    def _named_by_chance(self, recorded: Sequence[Argument]) -> set[str | None]:
        """If the required parameters of the two sides have different names, only their order counts.

        A model's `book(seat, name)` may describe a client's `book(name, value)`.
        """
        required = [name for name, one in self._own.items() if one.default is one.empty]
        given = [
            n
            for n, role, _ in recorded
            if role in ("position", "name") and n not in WAIT_PARAMETERS
        ]
        given = given[: len(required)]
        has_other_names = any(name not in self._own for name in given)
        return set(given) & set(required) if has_other_names else set()

    def _takes(self, name: str | None, role: str) -> bool:
        """`update(self, other, /, **named)` may get the name of its own parameter among the others."""
        own = self._own.get(name or "")
        if own is None or name in self._namesakes:
            return False
        return not (role == "extra" and own.kind is own.POSITIONAL_ONLY and self._named_rest)

    def add(self, name: str | None, role: str, value: Value) -> None:
        is_optional = role == "default" or (name in WAIT_PARAMETERS and role != "extra")
        free = self._free[0] if self._free else None
        if name is not None and self._takes(name, role):
            if role not in _WITH_DEFAULT or not _has_own_default(self._own[name], value):
                self._filled[name] = value
        elif role == "extra" and self._named_rest:
            self._filled.setdefault(self._named_rest, {})[name] = value
        elif role == "extra":
            if name not in WAIT_PARAMETERS:
                raise self._misfit(f"has the argument {name}")
        elif is_optional:
            if free is not None and free.default is free.empty:
                self._filled[self._free.pop(0).name] = value
        elif self._rest and role != "name" and (free is None or free.kind is free.KEYWORD_ONLY):
            self._filled.setdefault(self._rest, []).append(value)
        elif free is not None:
            self._filled[self._free.pop(0).name] = value
        elif self._named_rest and name is not None:
            self._filled.setdefault(self._named_rest, {})[name] = value
        elif self._rest:
            self._filled.setdefault(self._rest, []).append(value)
        elif role != "same":
            raise self._misfit(f"has the argument {name}" if name else "has another argument")

    def arguments(self) -> Arguments:
        later = list(self._signature.parameters)
        for name, one in self._own.items():
            if name in self._filled:
                continue
            if one.default is one.empty:
                raise self._misfit(f"lacks the argument {name}")
            following = (self._signature.parameters[n] for n in later[later.index(name) :])
            by_position = (Parameter.POSITIONAL_ONLY, Parameter.VAR_POSITIONAL)
            if any(p.name in self._filled and p.kind in by_position for p in following):
                self._filled[name] = encoded(one.default, is_copied=False)
        ordered = {name: self._filled[name] for name in later if name in self._filled}
        bound = BoundArguments(self._signature, ordered)
        return list(bound.args), bound.kwargs

    def _misfit(self, what: str) -> _MisfitError:
        names = ", ".join(self._signature.parameters)
        return _MisfitError(f"{what}, and so does not fit the model's parameters ({names})")


def _has_own_default(parameter: Parameter, value: Value) -> bool:
    """Whether the model's default replaces the object's: it is the same, or the object's is a sentinel."""
    if parameter.default is parameter.empty:
        return False
    is_sentinel = any(opaque_parts(value)) or (type(value) is dict and "unknown" in value)
    return is_sentinel or repr(value) == repr(encoded(parameter.default, is_copied=False))
