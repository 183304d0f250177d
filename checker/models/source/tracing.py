"""Run a user's `step` on an unknown state, once for each way through it (symbolic execution).

The action is known, so most tests in `step` are too. A test of the state is answered both ways, in separate runs.
Whatever `constructs` does not list raises `UntraceableError`. The result is meant to be exact, and `agreement`
tests that before a verdict rests on it.

The paths hold for every state that the traced actions can reach, which induction shows: the initial
state is plain data (`gong.checker.models.source.plain_data`) of a certain shape, and so is the result
of each path. A path says nothing about the states in which `step` would raise an exception, and no
order can pass through those.
"""

# ruff: noqa: D102 - the hooks are documented where `instrumenting` and `symbols` call them

import builtins
import operator
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Any, Final, NoReturn

from gong.checker.errors import CheckerError
from gong.checker.limits import LimitReached, spend, watched
from gong.checker.model import ILLEGAL, UNKNOWN, Action, Model
from gong.checker.models.source import terms
from gong.checker.models.source.calls import call_library
from gong.checker.models.source.constructs import unlisted_value
from gong.checker.models.source.instrumenting import STAR, Instrumenter, Shape
from gong.checker.models.source.plain_data import CONTAINERS, is_atom, is_concrete, is_record
from gong.checker.models.source.symbols import (
    MAPPINGS,
    Lazy,
    Symbol,
    SymbolicMethod,
    UnsupportedConstruct,
    kind_of,
    type_of,
)
from gong.checker.models.source.terms import (
    ATOMS,
    STATE,
    Application,
    Condition,
    Constant,
    Data,
    Each,
    Path,
    Term,
    Variable,
    call,
)
from gong.checker.support.records import field_names, fields_of
from gong.checker.support.rewriting import Rewriter, is_users
from gong.checker.support.user_code import place_at

_PATHS_MAX: Final = 200
"""The limit on the runs for one action. It also ends a loop that depends on the state."""

_RUN_WORK: Final = 50
"""The work of one run."""

_MUTATORS: Final = frozenset({
    "add", "append", "clear", "difference_update", "discard", "extend", "insert",
    "intersection_update", "pop", "popitem", "remove", "reverse", "setdefault", "sort",
    "symmetric_difference_update", "update",
})  # fmt: skip


class UntraceableError(CheckerError):
    """`step` cannot be traced. The message says what is in the way, and where."""


class Failed(BaseException):
    """The path ends with an exception."""


def trace(model: Model, actions: Sequence[Action]) -> list[tuple[Path, ...]]:
    """Return the legal paths of each action. Their results are the next states.

    If all states are records or tuples of one length, their fields are separate unknowns.

    Raises:
        LimitReached: see `gong.checker.limits`.
        UntraceableError: `step` has no source, or does something that is not understood.
    """
    if model.nondeterministic:
        raise UntraceableError("the model is nondeterministic")
    reasons = []
    for is_divided in (is_tuple_or_record, is_record, lambda _: False):
        try:
            return traced(StepTracer(model, is_divided), actions)
        except UntraceableError as why:
            reasons.append(why)
    raise reasons[0 if is_record(type(model.initial)) else -1]


def traced(tracer: StepTracer, actions: Sequence[Action]) -> list[tuple[Path, ...]]:
    """Run a tracer, and raise `UntraceableError` for whatever stops it."""
    try:
        return tracer.run(actions)
    except LimitReached:
        raise
    except (UnsupportedConstruct, Exception) as why:
        is_known = isinstance(why, UnsupportedConstruct)
        what = str(why) if is_known else f"what raised {type(why).__name__}"
        raise UntraceableError(f"it cannot follow {what}{_place(why, tracer.model)}") from None


def is_tuple_or_record(kind: type) -> bool:
    """Whether the parts of such a state can be separate unknowns."""
    return kind is tuple or is_record(kind)


def _place(error: BaseException, model: Model) -> str:
    file = getattr(getattr(model.step, "__code__", None), "co_filename", None)
    line, entry = None, error.__traceback__
    while entry is not None:
        line = entry.tb_lineno if entry.tb_frame.f_code.co_filename == file else line
        entry = entry.tb_next
    return "" if file is None or line is None else f" ({place_at(file, line)})"


def parts_of(value: Data) -> list[Data]:
    """Return the items of a tuple, or the fields of a record."""
    return list(value) if type(value) is tuple else list((fields_of(value) or {}).values())


class StepTracer:
    """The runs of one model. The public methods other than `run` are the hooks of `Instrumenter`."""

    none: Final = None

    def __init__(self, model: Model, is_divided: Callable[[type], bool] = is_record) -> None:
        self.model, self._is_divided = model, is_divided
        self._rewrite = Rewriter(Instrumenter, self)
        self.state = Symbol(self, STATE)
        self._wholes: dict[int, Term] = {}
        """The terms of the divided parts of the state, by their identity."""
        self._frozen: dict[Term, Term] = {}
        """The terms of the frozendicts in the state, by those of their symbols."""
        self._branches: list[tuple[list[bool], list[Condition], list[list[bool]]]] = []
        """For `step` and each comprehension in progress: the answers to give, those given, and the runs to do."""
        self._saved: list[tuple[Data, Data]] = []
        """The real containers that this run has changed, with their former contents."""
        self._has_shared = False
        """Whether a container that can change has become a part of a term in this run."""
        self._names: set[str] = set()
        self._classes: set[type] = set()
        """The attributes of unknown values that were used, and the records that such a value can be."""

    def run(self, actions: Sequence[Action]) -> list[tuple[Path, ...]]:
        """Return the paths of each action."""
        step, initial = self.model.step, self.model.initial
        if not is_users(step) or (rewritten := self._rewrite(step)) is None:
            raise UnsupportedConstruct("a `step` whose source is missing")
        self._wholes.clear()  # those of an earlier call are gone, and their identities are free
        self._next_state(initial, initial)
        state = self._divided(initial, STATE)

        def once(action: Action) -> Term | None:
            self._has_shared = False
            after = rewritten(state, action)
            return None if after is ILLEGAL else self._next_state(after, initial)

        paths = [self._explore(partial(once, action)) for action in watched(actions)]
        for kind in self._classes:
            own = {name for base in kind.__mro__[:-1] if base is not tuple for name in vars(base)}
            if names := self._names & own - {*(field_names(kind) or ())}:
                raise UnsupportedConstruct(f"`{min(names)}` of a {kind.__name__} inside the state")
        return paths

    def _has_parts(self, value: Data) -> bool:
        return self._is_divided(type(value)) and bool(parts_of(value))

    def _divided(self, initial: Data, term: Term) -> Data:
        """Return a state of the shape of `initial`, with symbols in its fields."""
        if type(initial) is frozendict:
            self._frozen[as_dict := Application(dict, (term,))] = term
            return Symbol(self, as_dict, frozendict)
        if not self._has_parts(initial):
            return Symbol(self, term)
        parts = [
            self._divided(part, Application(terms.field, (term, Constant(at))))
            for at, part in enumerate(parts_of(initial))
        ]
        whole = tuple(parts) if type(initial) is tuple else terms.make_record(type(initial), *parts)
        self._wholes[id(whole)] = term
        return whole

    def _next_state(self, state: Data, initial: Data) -> Term:
        """Return the term of a state, which must have the shape of the initial one."""
        if (type_of(state) is frozendict) != (type(initial) is frozendict):
            raise UnsupportedConstruct("a state whose form changes")
        if type(initial) is frozendict:
            as_dict = self.term(state)
            return self._frozen.get(as_dict) or call(frozendict, as_dict)
        if not self._has_parts(initial):
            if kind_of(state) is not None:
                raise UnsupportedConstruct("a state that can be changed")
            return self.term(state)
        if type(state) is not type(initial) or len(parts_of(state)) != len(parts_of(initial)):
            raise UnsupportedConstruct("a state whose form changes")
        parts = [
            self._next_state(*pair) for pair in zip(parts_of(state), parts_of(initial), strict=True)
        ]
        if id(state) in self._wholes:
            return self._wholes[id(state)]
        if type(state) is tuple:
            return call(terms.make_tuple, *parts)
        return call(terms.make_record, Constant(type(state)), *parts)

    def _explore(self, run: Callable[[], Term | None]) -> tuple[Path, ...]:
        """Call `run` with every combination of answers, and return the paths on which it has a result."""
        paths, todo, saved = list[Path](), [list[bool]()], len(self._saved)
        for _ in range(_PATHS_MAX):
            if not todo:
                return tuple(paths)
            spend(_RUN_WORK)
            conditions: list[Condition] = []
            self._branches.append((todo.pop(), conditions, todo))
            try:
                if (result := run()) is not None:
                    paths.append(Path(tuple(conditions), result))
            except Failed:
                continue
            finally:
                self._branches.pop()
                while len(self._saved) > saved:
                    container, contents = self._saved.pop()
                    container.clear()
                    (container.extend if type(container) is list else container.update)(contents)
        raise UnsupportedConstruct(f"more than {_PATHS_MAX} ways through one call")

    # The context of symbols

    def decide(self, term: Term) -> bool:
        if isinstance(term, Application) and term.function is operator.not_:
            return not self.decide(term.arguments[0])
        for _, conditions, _ in self._branches:
            for known, truth in conditions:
                if known == term:
                    return truth
        answers, conditions, todo = self._branches[-1]
        if len(conditions) > _PATHS_MAX:
            raise UnsupportedConstruct("a loop that depends on the state")
        if len(conditions) == len(answers):
            todo.append([*answers, False])
            answers.append(True)
        conditions.append(Condition(term, answers[len(conditions)]))
        return conditions[-1].truth

    def term(self, value: Data, *, is_nested: bool = False) -> Term:
        kind = type(value)
        self._has_shared |= is_nested and kind_of(value) is not None
        if is_nested and type_of(value) is frozendict:  # a symbol that took it out would not know
            raise UnsupportedConstruct("a frozendict inside another container")
        if kind is Symbol:
            found: Term = value.term
            return found
        if is_atom(value):
            self._classes |= set() if kind in ATOMS else {kind}
            return Constant(value)
        if kind in CONTAINERS and ATOMS.issuperset(map(type, value)):
            return Constant(kind(value))
        if kind in MAPPINGS:
            return call(dict, self.term(list(value.items())))
        if kind is slice:
            return call(slice, *map(self.term, (value.start, value.stop, value.step)))
        if kind not in CONTAINERS and not is_record(kind):
            raise UnsupportedConstruct(
                f"a value of the type {kind.__name__} together with the state"
            )
        parts = [
            self.term(one, is_nested=True)
            for one in (value if kind in CONTAINERS else parts_of(value))
        ]
        if kind not in CONTAINERS:
            self._classes.add(kind)
            return call(terms.make_record, Constant(kind), *parts)
        listed = call(terms.make_tuple if kind is tuple else terms.make_list, *parts)
        return listed if kind in (tuple, list) else call(kind, listed)

    def mutate(self) -> None:
        if self._has_shared:
            raise UnsupportedConstruct("a change of a container that may be inside another one")
        if len(self._branches) > 1:
            raise UnsupportedConstruct("a change inside a comprehension over the state")

    def use(self, name: str) -> None:
        self._names.add(name)

    # The hooks

    def unfamiliar(self, what: str) -> NoReturn:
        raise UnsupportedConstruct(what)

    def assigned(self, owner: Data) -> Data:
        """Return the object whose attribute is about to be assigned."""
        raise UnsupportedConstruct("an assignment to an attribute")

    def fail(self) -> NoReturn:
        raise Failed

    def concrete(self, value: Data) -> Data:
        return value if is_concrete(value) else self.unfamiliar("the state in this place")

    def item(self, container: Data, key: Data) -> Data:
        kind = type(container)
        if kind not in (Symbol, tuple, list, *MAPPINGS) and not is_record(kind):
            self.concrete(key)  # its `__getitem__` would not be traced
        return container[key]

    def augmenting(self, changed: Data, operand: Data) -> Data:
        """`changed += operand` changes a list or set in place, which a real one cannot do with a symbol."""
        if type(changed) is not Symbol and kind_of(changed) is not None:
            self.target(changed)
            if type(operand) in (Symbol, Lazy):
                raise UnsupportedConstruct("a known container that is extended by the state")
        elif not isinstance(changed, Symbol | tuple | frozenset | frozendict) and not is_atom(
            changed
        ):
            self.concrete(operand)
        return operand

    def target(self, container: Data) -> Data:
        """The container may be the user's own, so it is restored when the run ends."""
        if type(container) is not Symbol:
            if kind_of(container) is None:
                raise UnsupportedConstruct(f"a change of a {type(container).__name__}")
            self.mutate()
            self._saved.append((container, container.copy()))
        return container

    def callee(self, function: Callable[..., Any]) -> Callable[..., Any]:
        if function is super or type(function) is SymbolicMethod:
            return function
        if is_users(function) and (rewritten := self._rewrite(function)) is not None:
            return rewritten
        owner = getattr(function, "__self__", None)
        if type(owner) in (list, set, dict) and function.__name__ in _MUTATORS:
            self.target(owner)
        return partial(call_library, self, function)

    def listed(self, value: Data) -> Data:
        if type(value) is not Symbol and type(value) not in ATOMS:
            what = unlisted_value(value, allows_iterators=len(self._branches) == 1)
            if what is not None:
                raise UnsupportedConstruct(what)
        return value

    def method(self, value: Data, name: str) -> Data:
        return value.method(name) if type(value) is Symbol else self.member(value, name)

    def attribute(self, value: Data, name: str) -> Data:
        return self.listed(self.member(value, name))

    def member(self, value: Data, name: str) -> Data:
        if type(value) is Symbol:
            return value.attribute(name)
        if type(value) is Lazy:
            raise UnsupportedConstruct("an attribute of an iterator")
        member = getattr(type(value), name, None)
        if type(member) is property and member.fget is not None:
            return self.callee(member.fget)(value)
        return getattr(value, name)

    def same(self, left: Data, right: Data) -> Data:
        symbol, other = (left, right) if type(left) is Symbol else (right, left)
        if type(symbol) is not Symbol:
            return left is right
        if other is None or other is UNKNOWN or other is ILLEGAL:
            return symbol == other
        if (
            type(other) is Symbol
            or (type(other) in ATOMS and type(other) is not bool)
            or not is_atom(other)
        ):
            raise UnsupportedConstruct("the identity of a value from the state")
        return symbol.call(operator.is_, symbol, other)

    def not_same(self, left: Data, right: Data) -> bool:
        return not self.same(left, right)

    def among(self, item: Data, container: Data) -> Data:
        if type(container) in (Symbol, Lazy):
            if item is UNKNOWN or item is ILLEGAL:
                return False
            return self.state.call(operator.contains, self.state.iterable(container), item)
        if type(container) in (set, frozenset, *MAPPINGS) and not is_concrete(item):
            container = list(container)
        if type(container) not in (*CONTAINERS, *MAPPINGS):
            self.concrete((item, container))
        elif type(item) is Symbol and len(container) > 2:  # a few may be `(expected, UNKNOWN)`
            return self.state.call(operator.contains, container, item)
        return item in container

    def not_among(self, item: Data, container: Data) -> bool:
        return not self.among(item, container)

    def remainder(self, left: Data, right: Data) -> Data:
        is_number = type(right) is Symbol and type(left) in (Symbol, int, float)
        return left % (right if is_number else self.concrete(right))

    def subject(self, value: Data, tested: tuple[tuple[int, int] | None, ...]) -> Data:
        """See `Instrumenter.visit_Match`. The position -1 stands for the test of the length."""
        for test in () if is_concrete(value) else tested:
            is_safe = test is not None and isinstance(value, tuple | list)
            if test is not None and is_safe and test[0] == len(value) and test[1] >= 0:
                is_safe = is_concrete(value[test[1]])
            if not is_safe:
                raise UnsupportedConstruct("a pattern that tests the form of the state")
        return value

    def unpack(self, value: Data, shape: Shape | str) -> Data:
        if shape is None or isinstance(shape, str):
            return value
        if type(value) not in (Symbol, Lazy):
            values = list(value)
            is_exact = STAR not in shape and len(values) == len(shape)
            return list(map(self.unpack, values, shape)) if is_exact else values
        if STAR in shape:
            raise UnsupportedConstruct("a starred name in this place")
        value = self.state.iterable(value)
        return [self.unpack(value[at], part) for at, part in enumerate(shape)]

    def split(self, value: Data, before: int, after: int) -> list[Data]:
        """Return what `*rest`, with this many names before and after it, assigns to each name."""
        if type(value) not in (Symbol, Lazy):
            values = list(value)
            if len(values) < before + after:
                raise Failed
            return [
                *values[:before],
                values[before : len(values) - after],
                *values[len(values) - after :],
            ]
        listed = self.state.call(list, self.state.iterable(value), kind=list)
        rest = listed[before or None : -after or None]
        return [
            *(listed[at] for at in range(before)),
            rest,
            *(listed[at] for at in range(-after, 0)),
        ]

    def spread(self, value: Data) -> Data:
        """Return the elements of `*value` at once, because the next element of the display may change it."""
        return self.callee(list)(value)

    def entries(self, value: Data) -> Data:
        """Do the same for `**value`."""
        if type_of(value) is frozendict:
            return self.callee(dict)(value)
        if kind_of(value) is not dict:
            raise UnsupportedConstruct("`**` with something other than a dictionary")
        return self.method(value, "copy")()

    def display(self, name: str, *parts: Data) -> Data:
        """Return a container with the elements of all parts."""
        if name != "dict":
            lists = [self.callee(list)(part) for part in parts]
            parts = (sum(lists[1:], lists[0]),)
        return parts[0] if name == "list" else self.callee(getattr(builtins, name))(*parts)

    def merge(self, *parts: Data) -> Data:
        result = parts[0]
        for part in parts[1:]:
            result = result | part
        return result

    def each(self, source: Data, body: Callable[[Any], Iterator[Data]], shape: Shape) -> Data:
        if type(source) not in (Symbol, Lazy):
            return body(source if shape is None else (self.unpack(one, shape) for one in source))

        def make() -> Symbol:
            elements, variable = self.state.iterable(source), Variable(len(self._branches))

            def once() -> Term | None:
                results = list(body([self.unpack(Symbol(self, variable), shape)]))
                if len(results) > 1:
                    raise UnsupportedConstruct("a nested comprehension")
                return self.term(results[0], is_nested=True) if results else None

            return Symbol(self, Each(elements.term, variable, self._explore(once)))

        return Lazy(make)
