"""`Model`: the sequential specification of an object.

A model consists of an initial state and `step`, a pure function that maps a state and an action to
the next state, or to `ILLEGAL` if the action cannot have had its result in that state. The search
caches the result for each distinct pair of state and action, so `step` may be slow but must not
depend on anything else.

A custom model takes only a few lines:

    class Counter(Model):
        name = "counter"
        operations = ("add", "read")
        initial = 0

        def step(self, state: State, action: Action) -> State:
            if action.f == "add":
                return state + action.value
            return state if action.output in (state, UNKNOWN) else ILLEGAL

        def is_observer(self, action: Action) -> bool:
            return action.f == "read"
"""

import copy
from abc import ABC, abstractmethod
from collections.abc import Callable, Hashable, Iterable, Sequence
from types import AsyncGeneratorType, CoroutineType, GeneratorType
from typing import Any, ClassVar, Final, final

from msgspec import Struct

lazy from gong.checker.answers import Answers, normalize_result, problem as answer_problem
lazy from gong.checker.errors import ModelError, StepError, UnsupportedError
lazy from gong.checker.limits import LimitReached, check_time, watched
lazy from gong.checker.rows import field, position_of, taken
lazy from gong.checker.support.initial_states import UnknownFormError, state_like
lazy from gong.checker.support.user_code import place_of_definition
lazy from gong.checker.values import Value, are_tokens, show, token, value_of
lazy from gong.history import Operation, Outcome
lazy from gong.history.columns import Field
lazy from gong.history.python_calls import PythonCall

State = Any
"""Any hashable value. Equal states must behave identically under all later actions."""


@final
class _Marker:
    """A sentinel that cannot occur in a history. Compare it with `is`."""

    def __init__(self, name: str) -> None:
        self._name = name

    def __repr__(self) -> str:
        return self._name


ILLEGAL: Final = _Marker("ILLEGAL")
"""What `step` returns when the action, with its result, is impossible in the state."""

UNKNOWN: Final = _Marker("UNKNOWN")
"""The output of an action with unknown outcome. `step` must accept any result for it."""


ANYWHERE: Final = _Marker("ANYWHERE")
"""What `Model.only_in` and `Model.not_in` return if they have no state to name."""


CAUSAL: Final = "causal"
"""The guarantee that the models of registers can check in addition to `Model.guarantees`."""


_DOUBTFUL_TYPES: Final = frozenset({
    bool, GeneratorType, CoroutineType, AsyncGeneratorType, map, filter,
    type(iter(())), type(iter([])),
})  # fmt: skip
"""Values of these types can be hashed, but are rarely or never meant as states."""


_ACTION_FIELDS: Final[tuple[Field, ...]] = ("f", "value", "output", "key", "outcome", "pycall")


class Several(Struct, frozen=True):
    """The state of a nondeterministic model when the object may be in any one of `states`."""

    states: frozenset[Hashable]


def several(states: Iterable[Hashable]) -> State:
    """Return the result of a `step` that may lead to any of `states`; `ILLEGAL` if there are none."""
    found = frozenset(states)
    if not found:
        return ILLEGAL
    return Several(found) if len(found) > 1 else next(iter(found))


def each_of(state: State) -> Sequence[State]:
    """Undo `several`. The order is the same in every process."""
    if isinstance(state, Several):
        return sorted(state.states, key=repr)
    return () if state is ILLEGAL else (state,)


class Action(Struct, frozen=True):
    """The input of `step`: an operation's name, argument and result, without its times and process."""

    f: str
    value: Value = None
    """The argument, as in the history."""
    output: Value = None
    """The result, as in the history, or `UNKNOWN`."""
    key: Value = None
    """The key. It matters only to a model that checks several keys together."""


class Running:
    """A mutable instance of a model, on which actions are replayed in order."""

    def __init__(self, model: Model) -> None:
        self._model = model
        self._state = model.initial

    def play(self, action: Action) -> bool:
        """Apply the action. Return False if its result is impossible in the current state."""
        after = self._model.after(self._state, action)
        if after is ILLEGAL:
            return False
        self._state = after
        return True


class Model(ABC):
    """A sequential specification. Instances are immutable values."""

    name: ClassVar[str]
    """The model's name in messages and, for a built-in model, in `--model`."""
    operations: ClassVar[tuple[str, ...]] = ()
    """The operation names that `step` accepts; others are rejected. If empty, `step` receives all.
    """
    guarantees: ClassVar[tuple[str, ...]] = ("linearizable", "sequential", "mdl")
    """The values of `--consistency` that the model can check. The first is the default."""
    without_argument: ClassVar[frozenset[str]] = frozenset()
    """The operations that take no argument. Any recorded argument (some recorders repeat the result
    there) is left out of the action, so it reaches neither `step` nor explanations.
    """
    answers: ClassVar[Answers] = {}
    """The operations whose result only says whether they took effect. `step` sees true or false in
    place of the recorded result, and a result that could mean either is rejected.
    """
    state_noun: ClassVar[str] = "state"
    """The word for the state in explanations, as in "the *value* could only be 7"."""
    initial: State = None
    """The state before the first operation."""
    nondeterministic: ClassVar[bool] = False
    """True if `step` may return `several` states. The search then treats no action as an observer,
    because a result can narrow down the set of possible states.
    """

    @abstractmethod
    def step(self, state: State, action: Action) -> State:
        """Return the state after `action`, or `ILLEGAL` if its result is impossible in `state`.

        If the output is `UNKNOWN`, any result is acceptable. Return the state after the action took
        effect, or the unchanged state if the action can have no effect there.
        """

    def guarantee(self, name: str | None) -> str:
        """Return the guarantee that `--consistency` names, or the default if `name` is None.

        Raises:
            UnsupportedError: the model cannot check that guarantee.
        """
        if name is not None and name not in self.guarantees:
            raise UnsupportedError(
                f"no consistency {name!r} for the model {self.name}; expected one of "
                f"{', '.join(self.guarantees)}"
            )
        return name or self.guarantees[0]

    def is_observer(self, action: Action) -> bool:
        """Return True if, in *every* state, `action` is either illegal or changes nothing.

        The search places observers as early as it can and never branches on them. It is not enough
        that an action changes nothing in one state: `write 1` changes nothing if the state is 1,
        but must remain free to take effect later. The search raises `ModelError` if it sees an
        observer change the state.
        """
        return False

    def only_in(self, action: Action) -> State:
        """Return the only state in which `action` can be legal and relevant, or `ANYWHERE`.

        A read that returned 7 is legal only in the state 7, and a cas with unknown outcome is
        relevant only if it finds the expected value. This optional hint saves calls of `step`, and
        lets the search notice that a value which a remaining read needs is permanently lost.
        """
        return ANYWHERE

    def not_in(self, action: Action) -> State:
        """Return a state in which `action` is illegal, if `only_in` names none; or `ANYWHERE`.

        For example, a cas mismatch is legal in every state but the expected value. When several
        objects are checked together (`gong.checker.sequential`), this optional hint tells the search
        that the action must come before that value is written or after it is overwritten.
        """
        return ANYWHERE

    def overwrites(self, action: Action) -> bool:
        """Return True if `action` is legal in *every* state and always leads to the same state.

        This optional hint lets the search skip many orders of writes that are never read.
        """
        return False

    def grows(self, action: Action) -> bool:
        """Return True if `may_become(state, step(state, action))` holds in every state.

        Examples are appending to a list and adding to a set.
        """
        return False

    def may_become(self, state: State, wanted: State) -> bool:
        """Return False only if *no* sequence of growing actions leads from `state` to `wanted`.

        For example, appends can turn a list only into a list of which it is a prefix. Together with
        `only_in`, this optional hint lets the search abandon an order of appends as soon as it
        cannot lead to the list that a remaining read returned.
        """
        return True

    def preparing(self, actions: Sequence[Action], other: Action) -> list[int]:
        """Return the positions of the `actions` that may enable `other` or change its effect.

        All of `actions` have an unknown outcome.

        An action may be omitted only if, whenever `other` can directly follow it, `other` can also
        directly precede it, and both orders lead to the same state. This optional hint saves the
        streaming checker from trying every use of irrelevant operations.
        """
        return list(range(len(actions)))

    def running(self) -> Running:
        """Return an object in the initial state, on which an order can be replayed.

        Override this if states grow large: `step` creates a new state each time, so n operations on
        a set of n elements take quadratic time. The object must allow exactly what `step` allows.
        """
        return Running(self)

    def partition(self, operation: Operation) -> Hashable:
        """Return the object that `operation` acts on. Each object is checked separately.

        By default each `key` of the history is one object. Keys are independent, and a history is
        linearizable if and only if the operations on each object are (locality; Herlihy & Wing
        1990, section 3.3). A model whose operations involve several keys returns None here and
        reads `action.key`.
        """
        return token(operation.key)

    def action(self, operation: Operation) -> Action:
        """Return the part of an operation that `step` sees. Equal actions are interchangeable."""
        o = operation
        return self._action_from(o.f, o.value, o.output, o.key, o.outcome, o.pycall)

    def _action_from(  # noqa: PLR0917 - `map` passes them by position
        self,
        f: str,
        value: Value,
        output: Value,
        key: Value,
        outcome: Outcome,
        pycall: PythonCall | None,
    ) -> Action:
        """The same for the fields of an operation, which `actions_of` reads from columns."""
        del pycall
        if outcome is Outcome.UNKNOWN:
            output = UNKNOWN
        elif f in self.answers:
            output = normalize_result(self.answers[f], value, output)
        return Action(f, None if f in self.without_argument else value, output, key)

    def reading(self, operations: Iterable[Operation]) -> Model:
        """Return this model, or a more lenient variant if `operations` have ambiguous results."""
        return self

    def problem(self, action: Action) -> str | None:
        """Return what is wrong with an action's argument or result ("cas takes …"), or None."""
        if action.f not in self.answers or action.output is UNKNOWN:
            return None
        return answer_problem(self.answers[action.f], action.f, action.output)

    def parse_initial(self, value: Value) -> State:
        """Convert the JSON value of `--initial` to a state.

        By default a list becomes a tuple or a frozenset, whichever `initial` has in its place, and
        an object becomes a frozendict.
        """
        try:
            return state_like(self.initial, value)
        except UnknownFormError:
            raise ModelError(
                f"the model {self.name} starts in the state {self.initial!r}, and gong cannot tell "
                f"which state the initial value {show(value)} stands for. Give the model a method "
                "parse_initial(self, value) that returns the state"
            ) from None

    def describe(self, action: Action) -> str:
        """Describe the action for an explanation, such as `read returned 7`."""
        words = action.f if action.value is None else f"{action.f} {show(action.value)}"
        if action.output is UNKNOWN:
            return f"{words} (outcome unknown)"
        if action.output is None and not self.is_observer(action):
            return words
        return f"{words} returned {show(action.output)}"

    def describe_state(self, state: State) -> str:
        """Describe the state for an explanation, such as `7`."""
        return show(state)

    @final
    def after(self, state: State, action: Action) -> State:
        """Like `step`, but `state` may also be the result of `several`.

        Raises:
            LimitReached: no time is left; see `gong.checker.limits`.
            ModelError: `step` returned something that is not a state, or raised an exception.
        """
        if isinstance(state, Several):
            found: set[Hashable] = set()
            for one in state.states:
                following = self.after(one, action)
                if isinstance(following, Several):
                    found |= following.states
                elif following is not ILLEGAL:
                    found.add(following)
            return several(found)
        check_time()
        try:
            after = self.step(state, action)
        except LimitReached, ModelError:
            raise
        except Exception as why:
            raise StepError(
                f"the model failed on {action} in the state {state!r}: {why!r}"
            ) from why
        if type(after) in _DOUBTFUL_TYPES:
            self._reject_non_state(after, action)
        return after

    def _reject_non_state(self, after: object, action: Action) -> None:
        """Reject a result of `step` that is never `ILLEGAL`, so that every history would pass."""
        if isinstance(after, bool):
            if self.initial is None or isinstance(value_of(self.initial), bool | Several):
                return  # true and false may be states
            if any(item is after for item in (action.value, action.output)):
                return
            said = f"returned {after} for {action.f}: `step` must return the next state, or ILLEGAL"
        elif isinstance(after, CoroutineType | AsyncGeneratorType):
            getattr(after, "close", tuple)()  # Python warns of a coroutine that is never awaited
            said = "has an async `step`: it must be an ordinary method"
        else:
            said = (
                f"yields its states for {action.f}: `step` must return the next state, or ILLEGAL. "
                "If several states may follow, set `nondeterministic = True`, and return "
                "gong.checker.several(states)"
            )
        raise ModelError(f"the model {self.name} {said} ({place_of_definition(self.step)})")

    @final
    def describe_states(self, state: State) -> str:
        """Like `describe_state`, but `state` may also be the result of `several`."""
        if not isinstance(state, Several):
            return self.describe_state(state)
        return " or ".join(sorted(self.describe_state(one) for one in state.states))

    def with_initial(self, value: Value) -> Model:
        """Return a model that starts in the state that the JSON value gives. This one is unchanged."""
        return Restarted(self, self.parse_initial(value))


class Restarted(Model):
    """A user's model that is run from another state; see `gong.checker.models.starting.starting_in`.

    Every member but `initial` is that of the user's own object. That object is neither changed nor
    copied, because it may be frozen, and its `step` may use `self.initial` to mean "empty".
    """

    def __init__(
        self, model: Model, initial: State, action: Callable[[Operation], Action] | None = None
    ) -> None:
        if isinstance(model, Restarted):
            action = action or model._action  # noqa: SLF001 - the same class
        model = as_written(model)
        self._model: Model = model
        self._action: Callable[[Operation], Action] | None = action
        vars(self).update({name: getattr(model, name) for name in _DELEGATED})
        vars(self).update(initial=initial, action=action or model.action)

    def step(self, state: State, action: Action) -> State:
        """Delegate to the user's model. Each instance replaces this with the bound method itself."""
        return self._model.step(state, action)

    def reading(self, operations: Iterable[Operation]) -> Model:
        """Return the variant that the user's model chooses, from the same state."""
        chosen = self._model.reading(operations)
        return self if chosen is self._model else Restarted(chosen, self.initial, self._action)

    def __getattr__(self, name: str) -> Any:  # noqa: ANN401 - whatever the user's class adds
        return getattr(self._model, name)

    def __reduce__(self) -> tuple[object, ...]:
        return Restarted, (self._model, self.initial, self._action)


_DELEGATED: Final = tuple(
    name
    for name in vars(Model)
    if not name.startswith("_") and name not in ("initial", "reading", "running", "with_initial")
)


def as_written(model: Model) -> Model:
    """Return the user's own object if `model` runs it from another state, and otherwise `model`."""
    return model._model if isinstance(model, Restarted) else model  # noqa: SLF001 - in this module


def defines(model: Model, method: str) -> bool:
    """Whether the model's class replaces the method of this name that `Model` has."""
    return getattr(type(as_written(model)), method) is not getattr(Model, method)


def actions_of(operations: Sequence[Operation], model: Model) -> list[Action]:
    """Return the action of each operation. This creates no operations, unless the model replaces `action`."""
    owner = _inheriting(model, "action")
    if owner is None or type(operations) is list:
        return [*map(model.action, watched(operations))]
    names, *others = (field(operations, name) for name in _ACTION_FIELDS)
    return [*map(owner._action_from, watched(names), *others)]  # noqa: SLF001 - in this module


def objects_of(operations: Sequence[Operation], model: Model) -> list[Hashable]:
    """Return the `partition` of each operation. This creates no operations, unless the model replaces it."""
    if _inheriting(model, "partition") is None:
        return [*map(model.partition, watched(operations))]
    keys = field(operations, "key")
    return keys if are_tokens(keys) else [*map(token, watched(keys))]


def on_object_of(index: int, operations: Sequence[Operation], model: Model) -> Sequence[Operation]:
    """Return the operations on the same object as the one with this index."""
    names = objects_of(operations, model)
    own = names[position_of(index, operations)]
    return taken(operations, [at for at, name in enumerate(watched(names)) if name == own])


def _inheriting(model: Model, name: str) -> Model | None:
    """Return the model to which this method is bound, if it is the one that `Model` defines."""
    method = getattr(model, name)
    return method.__self__ if getattr(method, "__func__", None) is getattr(Model, name) else None


def copy_with[M: Model](model: M, **attributes: object) -> M:
    """Return a copy with other attributes. This is for classes of gong, whose methods expect that."""
    other = copy.copy(model)
    for name, value in attributes.items():
        try:
            object.__setattr__(other, name, value)  # a user's subclass may be frozen
        except AttributeError:
            raise ModelError(f"`{name}` of the model {model.name} must not be a property") from None
    return other
