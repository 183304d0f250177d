"""Prove from the source of a class that a part of a history can be checked without the rest.

`keys_of` shows that each call touches only one key. `StatesShown` shows that a result determines the whole object.
`rising_values` shows that a number in a result, such as a revision, never falls.
`flat_attributes` shows that the methods can be traced like a `step`.
All need methods whose every use of `self` is in plain sight, and prove nothing about any other class.

Like every check of a class, they assume that the methods keep no state outside the object. They also assume that no
function that a method calls gets hold of the object through frames or the garbage collector.
"""

import ast
import builtins
import dis
import inspect
from collections import defaultdict, deque
from collections.abc import Iterable, Iterator, Sequence
from itertools import takewhile
from types import CodeType, FunctionType
from typing import Any, Final, NamedTuple

from gong.checker.limits import watched
from gong.checker.model import UNKNOWN, Action, Model, State
from gong.checker.models.classes.locks import LOCKS
from gong.checker.models.classes.model import ClassModel
from gong.checker.models.classes.snapshots import Snapshot, is_constant, restored, snapshot
from gong.checker.models.watching.entries import Escape, Splitter, container_of
from gong.checker.models.watching.purity import changes_nothing
from gong.checker.support.rewriting import syntax_of
from gong.checker.support.shrink_steps import Layout

Key = int | str

_SCALARS: Final = frozenset({type(None), bool, int, str})
"""Among *plain* values, which are these and the built-in containers of them, a scalar matches only its own record."""

_SEQUENCES: Final = (list, deque)
_PLAIN_CONTAINERS: Final = (*_SEQUENCES, tuple, set, frozenset, dict)
_PLAIN_METHODS: Final = {
    name for kind in (str, *_PLAIN_CONTAINERS) for name in dir(kind) if not name.startswith("_")
}
_PLAIN_FUNCTIONS: Final = (
    abs, all, any, bool, enumerate, int, isinstance, len, max, min, range, reversed, sorted, str,
    sum, zip, *_PLAIN_CONTAINERS,
)  # fmt: skip

_READING_FUNCTIONS: Final = (bool, len, list, max, min, sorted, sum, tuple)
_SEQUENCE_METHODS: Final = (
    "append",
    "appendleft",
    "clear",
    "count",
    "index",
    "pop",
    "popleft",
    "remove",
)

_BY_KEY: Final = ("get", "pop", "setdefault", "add", "discard", "remove")
_FACTORIES: Final = (None, int, str, list, set, dict, deque)

_INTROSPECTING: Final = (locals, vars, eval, exec, super)
_BINDING: Final = (
    ast.Lambda, ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef, ast.Match, ast.Import,
    ast.ImportFrom, ast.Global, ast.Nonlocal, ast.Yield, ast.YieldFrom,
)  # fmt: skip
"""These bind names in other ways than an assignment, or run code later."""


class _Method(NamedTuple):
    """A method in which `self` occurs only as `self.name`."""

    parameters: list[str]
    body: list[ast.stmt]
    nodes: list[ast.AST]
    parents: dict[ast.AST, ast.AST]
    uses: list[ast.Attribute]
    """Each `self.name`."""
    globals: dict[str, object]
    outside: list[object]
    """The values of its globals and defaults."""
    assigned: set[str]
    """The local names that get another value."""


def _method(kind: type, name: str) -> _Method | None:
    function = inspect.getattr_static(kind, name, None)
    if type(function) is not FunctionType or function.__closure__:
        return None
    tree = syntax_of(function)
    if not isinstance(tree, ast.FunctionDef) or not tree.args.args or tree.args.posonlyargs:
        return None
    this, *parameters = [one.arg for one in tree.args.args]
    nodes = [node for statement in tree.body for node in ast.walk(statement)]
    parents = {child: node for node in nodes for child in ast.iter_child_nodes(node)}
    names = [node for node in nodes if isinstance(node, ast.Name)]
    owners = [parents[node] for node in names if node.id == this]
    uses = [node for node in owners if isinstance(node, ast.Attribute)]
    scope = vars(builtins) | function.__globals__
    known = {name: scope.get(name) for name in _globals_in(function.__code__)}
    defaults = [*(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values()]
    outside = [*known.values(), *defaults]
    assigned = {node.id for node in names if not isinstance(node.ctx, ast.Load)}
    assigned |= {node.name for node in nodes if isinstance(node, ast.ExceptHandler) and node.name}
    if len(uses) < len(owners) or this in assigned or any(isinstance(n, _BINDING) for n in nodes):
        return None
    if any(isinstance(use.ctx, ast.Del) for use in uses):  # the class may have that name too
        return None
    if any(not is_constant(one) or _is_among(one, _INTROSPECTING) for one in outside):
        return None
    return _Method(parameters, tree.body, nodes, parents, uses, known, outside, assigned)


def _globals_in(code: CodeType) -> Iterator[str]:
    yield from (one.argval for one in dis.get_instructions(code) if one.opname == "LOAD_GLOBAL")
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _globals_in(constant)


def _is_among(value: object, values: Iterable[object]) -> bool:
    return any(value is one for one in values)


class _Class:
    """The initial object of a class, and the actions of one history."""

    def __init__(self, model: ClassModel, actions: Iterable[Action]) -> None:
        self.model: Final = model
        self.actions: Final = [one for one in actions if not _is_idle(model, one)]
        value = restored(model.created)
        container = container_of(value)
        self.is_ordinary: Final = container is not None and container.base is object
        """Whether `self.name` is nothing but a lookup."""
        self.attributes: Final[dict[str, Any]] = getattr(value, "__dict__", {})
        self.methods: Final = self._called(one.f for one in self.actions)
        """The methods that can run, or None if one of them cannot be read."""
        stores = (use for one in (self.methods or {}).values() for use in one.uses)
        self.rebound: Final = {use.attr for use in stores if not isinstance(use.ctx, ast.Load)}

    def _called(self, names: Iterable[str]) -> dict[str, _Method] | None:
        found, todo = dict[str, _Method](), list(dict.fromkeys(names))
        for name in todo:  # the list grows meanwhile
            method = _method(self.model.kind, name)
            if method is None or name in self.attributes or not self.is_ordinary:
                return None
            found[name] = method
            for use in method.uses:
                if use.attr in self.attributes:
                    continue
                # A bound method that is not called at once would carry `self` elsewhere.
                if getattr(method.parents[use], "func", None) is not use:
                    return None
                if use.attr not in todo:
                    todo.append(use.attr)
        return found

    def argument(self, action: Action, name: str) -> Any:  # noqa: ANN401 - any value
        """Return what an action passes to a parameter, or None."""
        assert self.methods is not None
        position = self.methods[action.f].parameters.index(name)
        given, named = self.model.arguments_of(action)
        return given[position] if position < len(given) else named.get(name)

    def is_fixed(self, name: str) -> bool:
        """Whether an attribute is the same between any two calls, as a setting or a lock is."""
        if name in self.rebound or name not in self.attributes:
            return False
        if type(self.attributes[name]) not in LOCKS:
            return type(self.attributes[name]) in _SCALARS
        methods = (self.methods or {}).values()
        uses = (one.parents[use] for one in methods for use in one.uses if use.attr == name)
        return all(isinstance(one, ast.withitem) and not one.optional_vars for one in uses)

    def stays_plain(self) -> bool:
        """Whether the object can never hold a float, a member of an enumeration, or any other foreign value."""
        changing = [value for name, value in self.attributes.items() if not self.is_fixed(name)]
        if self.methods is None or not all(map(_makes_plain, self.methods.values())):
            return False
        arguments = (
            one.value if type(one.value) in (*_SCALARS, list) else self.model.arguments_of(one)
            for one in watched(self.actions)
        )
        return _are_plain(changing) and _are_plain(arguments)

    def only_read(self, names: Iterable[str]) -> bool:
        """Only in a plain object does `changes_nothing` know all classes whose special methods can run."""
        kind, constants = self.model.kind, self.model.created.constants
        return all(changes_nothing(kind, f, constants) for f in names) and self.stays_plain()


def _is_idle(model: Model, action: Action) -> bool:
    """No order needs a read with an unknown outcome."""
    return action.output is UNKNOWN and model.is_observer(action)


def _are_plain(values: Iterable[object]) -> bool:
    try:
        return all(map(_is_plain, values))
    except RecursionError:  # a container holds itself
        return False


def _is_plain(value: Any) -> bool:  # noqa: ANN401 - any value
    if type(value) not in _PLAIN_CONTAINERS:
        return type(value) in _SCALARS
    return all(map(_is_plain, value.items() if type(value) is dict else value))


def _makes_plain(method: _Method) -> bool:
    for one in method.outside:
        is_exception = isinstance(one, type) and issubclass(one, Exception)
        is_built_in = is_exception and one.__module__ == "builtins"
        if not (is_built_in or _is_plain(one) or _is_among(one, _PLAIN_FUNCTIONS)):
            return False
    for node in method.nodes:
        if isinstance(node, ast.Div | ast.Pow):
            return False
        if isinstance(node, ast.Constant) and type(node.value) not in _SCALARS:
            return False
        is_foreign = isinstance(node, ast.Attribute) and node.attr not in _PLAIN_METHODS
        if is_foreign and node not in method.uses:
            return False
    return True


# One key


def keys_of(model: Model, actions: Iterable[Action]) -> list[Key | None] | None:
    """Return the only key that each action can touch, with None for one that changes nothing but may read all keys.

    Return None if some action is neither. The keys are those of the object's dictionaries and sets.
    """
    if type(model) is not ClassModel:
        return None
    actions = list(actions)
    own = _Class(model, actions)
    if own.methods is None:
        return None
    keyed = _separate_containers(own)
    parameters = {f: _key_parameter(own, f, keyed, ()) for f in own.methods}
    keys = []
    for action in watched(actions):
        name = parameters.get(action.f)
        key = None if name is None else own.argument(action, name)
        keys.append(key if type(key) in (int, str) else None)  # 1.0 and True would be the key 1
    pairs = zip(actions, keys, strict=True)
    others = {one.f for one, key in pairs if key is None and not _is_idle(model, one)}
    return keys if not others or own.only_read(others) else None


def only_read(model: ClassModel, names: Iterable[str], actions: Iterable[Action]) -> bool:
    """Whether the methods with these names provably change no object that the actions can lead to."""
    return _Class(model, actions).only_read(names)


def _separate_containers(own: _Class) -> list[str]:
    """Return the attributes with a dictionary or a set, unless two items or attributes share a mutable object."""
    names = [
        name
        for name, value in own.attributes.items()
        if type(value) in (dict, set, defaultdict)
        and _is_among(getattr(value, "default_factory", None), _FACTORIES)
        and container_of(value) is not None
    ]
    try:
        splitter = Splitter(Layout(split=tuple((name,) for name in names)))
        splitter.entries_of([((), (), restored(own.model.created))])
    except Escape:
        return []
    return names


def _key_parameter(own: _Class, f: str, keyed: list[str], callers: tuple[str, ...]) -> str | None:
    """Return p if the method uses the object only as `self.x[p]`, `self.x.get(p)`, `p in self.x` or the like."""
    assert own.methods is not None
    method, found = own.methods[f], set[str]()
    for use in (one for one in method.uses if not own.is_fixed(one.attr)):
        outer = method.parents[use]
        key: ast.AST | None = None
        match outer, method.parents.get(outer):
            case ast.Call(args=given), _ if use.attr in own.methods and use.attr not in callers:
                inner = _key_parameter(own, use.attr, keyed, (*callers, use.attr))
                passed = dict(zip(own.methods[use.attr].parameters, given, strict=False))
                if not any(isinstance(one, ast.Starred) for one in given):
                    key = passed.get(inner or "")
            case _ if use.attr not in keyed:
                pass
            case ast.Subscript(value=owner, slice=index), _ if owner is use:
                key = index
            case ast.Compare(left=left, ops=[ast.In() | ast.NotIn()]), _:
                key = left
            case ast.Attribute(attr=name), ast.Call(func=called, args=[first, *_]):
                key = first if called is outer and name in _BY_KEY else None
            case _:
                pass
        if not isinstance(key, ast.Name):
            return None
        found.add(key.id)
    if not found.isdisjoint(method.assigned):
        return None
    return next((one for one in method.parameters if found == {one}), None)


# The whole state


class StatesShown:
    """Finds the state after a call that ends with `return self.a, self.b`, where these are all that can change.

    Different values can have the same record, such as 1 and 1.0, or a list and a tuple. The object must therefore stay
    plain, and each of its lists must stay the same list. Then a record of scalars has only one original.
    """

    def __init__(self, model: Model, actions: Iterable[Action]) -> None:
        """`actions` are all that can have taken effect."""
        self._results: dict[str, ast.expr] = {}
        """The expression that each method returns, if it shows the whole state."""
        if type(model) is not ClassModel:
            return
        self._own = own = _Class(model, actions)
        changing = {name for name in own.attributes if not own.is_fixed(name)}
        lists = {name for name in changing if type(own.attributes[name]) in _SEQUENCES}
        are_apart = len({id(own.attributes[name]) for name in lists}) == len(lists)
        for f, method in (own.methods or {}).items():
            # The results of `__enter__` and `__exit__` are converted.
            result = None if f.startswith("_") else _only_result(method)
            shown = set() if result is None else {use.attr for use in _shown(result, method)}
            if result is not None and shown and changing <= shown <= own.attributes.keys():
                self._results[f] = result
        if not (self._results and are_apart and not lists & own.rebound and own.stays_plain()):
            self._results.clear()

    @property
    def is_possible(self) -> bool:
        """Whether any method shows the whole state."""
        return bool(self._results)

    def after(self, action: Action, initial: State) -> Snapshot | None:
        """Return the state right after a completed action, or None if its result does not determine that.

        `initial` is the model's own, or a state that was shown earlier. It has the attributes that no action changes.
        """
        if (result := self._results.get(action.f)) is None:
            return None
        own = self._own
        assert own.methods is not None
        if isinstance(result, ast.Tuple | ast.List):
            records = action.output
            if type(records) not in (list, tuple) or len(records) != len(result.elts):
                return None
        elif type(action.output) is str and hasattr(builtins, action.output):  # an exception's name
            return None
        else:
            records = [action.output]
        value = restored(initial)
        for use, record in zip(_shown(result, own.methods[action.f]), records, strict=True):
            part = own.attributes[use.attr]
            if type(part) in _SEQUENCES:
                if type(record) is not list or not _SCALARS.issuperset(map(type, record)):
                    return None
                vars(value)[use.attr].clear()
                vars(value)[use.attr].extend(record)
            elif type(record) in _SCALARS and type(part) in _SCALARS:
                vars(value)[use.attr] = record
            else:
                return None
        return snapshot(value)


def _only_result(method: _Method) -> ast.expr | None:
    """Return the expression of the last statement, if no call can end normally without evaluating it last."""
    last = method.body[-1]
    if isinstance(last, ast.With):  # in a plain object, this can only be a lock
        last = last.body[-1]
    returns = [node for node in method.nodes if isinstance(node, ast.Return)]
    return returns[0].value if returns == [last] else None


def _shown(result: ast.expr, method: _Method) -> list[ast.Attribute]:
    """Return the attribute that each item of a result is or copies, or nothing if an item is anything else."""
    found, is_list = [], method.globals.get("list") is list
    for item in result.elts if isinstance(result, ast.Tuple | ast.List) else [result]:
        source = item
        match item:
            case ast.Call(func=ast.Attribute(value=owner, attr="copy"), args=[], keywords=[]):
                source = owner
            case ast.Subscript(value=owner, slice=ast.Slice(lower=None, upper=None, step=None)):
                source = owner
            case ast.Call(func=ast.Name(id="list"), args=[owner], keywords=[]) if is_list:
                source = owner
        if not isinstance(source, ast.Attribute) or source not in method.uses:
            return []
        found.append(source)
    return found


# Flat classes


def flat_attributes(model: Model, actions: Iterable[Action]) -> set[str] | None:
    """Return the attributes that can change, or None unless each starts as a scalar or as a list or deque of scalars.

    Each list and deque must also keep its identity, get no second name, and be used only in ways that mean the same
    for both types and that change it in one step.
    """
    if type(model) is not ClassModel:
        return None
    own = _Class(model, actions)
    changing = {name: value for name, value in own.attributes.items() if not own.is_fixed(name)}
    sequences = {name: value for name, value in changing.items() if type(value) not in _SCALARS}
    are_apart = len(set(map(id, sequences.values()))) == len(sequences)
    if not (are_apart and all(map(_is_flat, sequences.values())) and own.stays_plain()):
        return None
    methods = own.methods or {}
    helpers = {use.attr for method in methods.values() for use in method.uses}
    for f, method in methods.items():
        augmented = (node.op for node in method.nodes if isinstance(node, ast.AugAssign))
        if not all(isinstance(one, ast.Add | ast.Sub) for one in augmented):
            return None
        uses = (use for use in method.uses if use.attr in sequences)
        if not all(_is_simple_use(use, method, is_helper=f in helpers) for use in uses):
            return None
    return set(changing)


def _is_flat(value: Any) -> bool:  # noqa: ANN401 - any value
    is_unbounded = type(value) in _SEQUENCES and getattr(value, "maxlen", None) is None
    return is_unbounded and _SCALARS.issuperset(map(type, value))


def _is_simple_use(use: ast.Attribute, method: _Method, *, is_helper: bool) -> bool:
    outer = method.parents[use]
    match outer, method.parents.get(outer):
        case ast.Attribute(attr=name), ast.Call(func=called):
            return called is outer and name in _SEQUENCE_METHODS
        case ast.Subscript(value=owner, ctx=ast.Load()), _:
            return owner is use
        case ast.Call(func=ast.Name(id=name), args=[_], keywords=[]), _:
            is_global = name not in (*method.parameters, *method.assigned)
            return is_global and _is_among(method.globals.get(name), _READING_FUNCTIONS)
        case ast.If(test=test) | ast.IfExp(test=test) | ast.While(test=test), _:
            return test is use
        case ast.Compare(ops=[ast.In() | ast.NotIn()], comparators=[container]), _:
            return container is use
        case ast.UnaryOp(op=ast.Not()) | ast.comprehension(), _:
            return True
        case ast.Return(), _:
            return not is_helper
        case _:
            return False


# Numbers that never fall


def rising_values(model: Model, actions: Sequence[Action]) -> dict[str, list[int | None]]:
    """Return the integer attributes that no action lowers, each with the value that each result shows, or None.

    The attribute had that value at some moment of the call, so no later call can show a lower one.
    """
    if type(model) is not ClassModel:
        return {}
    own = _Class(model, actions)
    # A plain attribute cannot lead back to the object, so only the methods can change that.
    changing = (value for name, value in own.attributes.items() if not own.is_fixed(name))
    if own.methods is None or not _are_plain(changing):
        return {}
    found = {}
    for name in sorted(own.rebound):
        if type(own.attributes.get(name)) is int and _only_rises(own, name):
            places = {f: _place_of(name, method) for f, method in own.methods.items()}
            found[name] = [_integer_at(places.get(one.f), one.output) for one in watched(actions)]
    return found


def _only_rises(own: _Class, name: str) -> bool:
    """Whether each assignment is `self.name += n`, where n is a constant or an argument, and never negative."""
    assert own.methods is not None
    helpers = {use.attr for method in own.methods.values() for use in method.uses}
    for f, method in own.methods.items():
        given = set() if f in helpers else set(method.parameters) - method.assigned
        for use in method.uses:
            if use.attr != name or isinstance(use.ctx, ast.Load):
                continue
            amounts: Iterable[object]
            match method.parents[use]:
                case ast.AugAssign(op=ast.Add(), value=ast.Constant(value=amount)):
                    amounts = [amount]
                case ast.AugAssign(op=ast.Add(), value=ast.Name(id=source)) if source in given:
                    amounts = [own.argument(a, source) for a in watched(own.actions) if a.f == f]
                case _:
                    return False
            if not all(type(one) is int and one >= 0 for one in amounts):
                return False
    return True


def _place_of(name: str, method: _Method) -> tuple[int, ...] | None:
    """Return where each result but None has the attribute: () as the whole result, or (n,) as an item of it."""
    uses = [use for use in method.uses if use.attr == name]
    places: set[tuple[int, ...] | None] = set()
    for result in (node.value for node in method.nodes if isinstance(node, ast.Return)):
        match result:
            case None | ast.Constant(value=None):
                pass
            case ast.Tuple(elts=items) | ast.List(elts=items):
                counted = takewhile(lambda item: not isinstance(item, ast.Starred), items)
                places.add(next(((n,) for n, item in enumerate(counted) if item in uses), None))
            case _:
                places.add(() if result in uses else None)
    return places.pop() if len(places) == 1 else None


def _integer_at(place: tuple[int, ...] | None, record: Any) -> int | None:  # noqa: ANN401 - any result
    for position in place or ():
        is_there = type(record) in (list, tuple) and position < len(record)
        record = record[position] if is_there else None
    return record if place is not None and type(record) is int else None
