"""Refuse a user's model that rejects correct results by mistake, before a system is blamed for them.

The mistakes are a `step` that loses the effect of an operation with unknown outcome, and a comparison of
two forms of the same data, such as a tuple and a list. They can only cause a violation, so a history that
passes is not examined. Each rule observes what the model does with a changed action.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Sequence
from contextlib import suppress
from functools import cached_property
from typing import Final, NoReturn

from msgspec.structs import replace

lazy from gong.checker.budget import Budget, Meter
lazy from gong.checker.errors import CheckerError, ModelError
lazy from gong.checker.input.class_mistakes import (
    reject_class_mistakes,
    reject_false_copies,
    reject_false_marks,
)
lazy from gong.checker.input.representations import (
    HABIT_MIN,
    SCALAR_FORMS,
    changed,
    converted,
    differs_only_in_order,
    has_set,
    has_type,
    number,
)
lazy from gong.checker.input.trials import Trial, attempt, in_likely_order, sample, spread
lazy from gong.checker.limits import LimitReached, limited, watched
lazy from gong.checker.model import (
    ILLEGAL,
    UNKNOWN,
    Action,
    Model,
    State,
    actions_of,
    as_written,
    each_of,
    on_object_of,
)
lazy from gong.checker.models.classes.model import acknowledges, class_model, place_of_model
lazy from gong.checker.models.classes.results import Raised, UnrecordableError, as_recorded
lazy from gong.checker.models.source.comparisons import Comparisons, FailedComparison
lazy from gong.checker.rows import position_of
lazy from gong.checker.support.places import place_of
lazy from gong.checker.values import Value, scalars, show, token
lazy from gong.checker.verdict import Counterexample
lazy from gong.history import Operation
lazy from gong.history.rich_values import fields_in

_WORK_MAX: Final = 3_000_000
"""The examination takes a few thousand steps, and usually some milliseconds."""

_TRIED_MAX: Final = 20
"""The number of operations with one name, and the number of states, that a rule tries."""

_EMPTY: Final[tuple[Value, ...]] = (None, False, 0, "", [], {})


class _Spy:
    """A result that equals nothing, and that notes what `step` compares it with."""

    __hash__ = object.__hash__

    def __init__(self) -> None:
        self.compared: list[Value] = []

    def __eq__(self, other: object) -> bool:
        if other is not UNKNOWN:
            self.compared.append(other)
        return False


def reject_false_rejection(
    operations: Sequence[Operation],
    model: Model,
    found: Counterexample,
    budget: Budget,
    *,
    is_unwrapped: bool,
) -> None:
    """Examine the model on the operations that lead to a violation.

    `is_unwrapped` says that the reader has converted Porcupine's structs for the built-in models.

    Raises:
        ModelError: the model has one of the mistakes.
    """
    # The check's time may be up, so only its memory limit applies.
    meter = Meter(Budget(memory_limit_mb=budget.memory_limit_mb))
    with suppress(LimitReached, RecursionError), limited(meter.allowing(_WORK_MAX)):
        _examine(operations, model, found, is_unwrapped=is_unwrapped)


def _examine(
    operations: Sequence[Operation], model: Model, found: Counterexample, *, is_unwrapped: bool
) -> None:
    culprit = operations[position_of(found.operation, operations)]
    end = culprit.return_ or culprit.call
    part = [*watched(in_likely_order(on_object_of(found.operation, operations, model), model))]
    earlier = [one for one in part if one.call <= end]
    before = sample(earlier)
    tried = before + sample([one for one in part if one.call > end], 0)
    if class_model(model) is not None:
        reject_class_mistakes(tried, model)
        reject_false_copies(part, model)
    examination = _Examination(model, operations)
    trials, rejected = examination.replay(tried)
    action = model.action(culprit)
    states = [
        *found.states[:_TRIED_MAX],
        *(one.state for one in trials[: len(before)][-_TRIED_MAX:]),
    ]
    rejected += [Trial(culprit, action, s) for s in states if attempt(model, s, action) is ILLEGAL]
    if is_unwrapped:
        examination.reject_wrapped_results(rejected)
    examination.reject_other_forms(rejected, [one.state for one in spread(trials, _TRIED_MAX)])
    examination.reject_lost_effects(trials, len(before))
    if (own := class_model(model)) is not None:
        reject_false_marks(earlier, own)


class _Examination:
    def __init__(self, model: Model, operations: Sequence[Operation]) -> None:
        self._model = model
        self._operations = operations

    @cached_property
    def _actions(self) -> dict[str, list[Action]]:
        """The actions with known results, by their names."""
        found = defaultdict(list)
        for action in actions_of(in_likely_order(self._operations, self._model), self._model):
            if action.output is not UNKNOWN:
                found[action.f].append(action)
        return found

    def _refuse(self, action: Action, mistake: str) -> NoReturn:
        place = place_of_model(self._model, action.f)
        raise ModelError(f"the model {self._model.name} {mistake} ({place})")

    def _allows(self, state: State, action: Action, **changes: Value) -> bool:
        return attempt(self._model, state, replace(action, **changes)) is not ILLEGAL

    def replay(self, operations: Sequence[Operation]) -> tuple[list[Trial], list[Trial]]:
        """Return all trials, and the first illegal ones. An illegal update takes effect with another result."""
        model, state = self._model, self._model.initial
        trials, rejected, count = [], [], Counter[str]()
        for operation in watched(operations):
            action = model.action(operation)
            trials.append(trial := Trial(operation, action, state))
            after = attempt(model, state, action)
            if after is ILLEGAL and action.output is not UNKNOWN:
                count[action.f] += 1
                after = attempt(model, state, replace(action, output=UNKNOWN))
                if count[action.f] <= _TRIED_MAX:
                    rejected.append(trial)
            if after is ILLEGAL and count[action.f] <= _TRIED_MAX:
                after = next(iter(self._effects(state, action)), ILLEGAL)
            state = state if after is ILLEGAL else after
        return trials, rejected

    def _expected(self, state: State, action: Action) -> list[Value]:
        """Return the values with which `step` compares the result."""
        if class_model(self._model) is not None:
            return []
        attempt(self._model, state, replace(action, output=(spy := _Spy())))
        return spy.compared[:_TRIED_MAX]

    # Unknown outcomes

    def reject_lost_effects(self, trials: list[Trial], count: int) -> None:
        """Refuse a `step` in which an update changes the state only if its result is known.

        The first `count` trials can have caused the violation.
        """
        if class_model(self._model) is not None:
            return
        unknown = [at for at, one in enumerate(trials[:count]) if one.action.output is UNKNOWN]
        for f in dict.fromkeys(trials[at].action.f for at in unknown):
            for one in spread([one for one in trials if one.action.f == f], _TRIED_MAX):
                self._reject_lost_in_any(one.state, one.action)
        for at in unknown[-_TRIED_MAX:]:
            for later in spread(trials[at:], _TRIED_MAX):
                self._reject_lost_in_any(later.state, trials[at].action)

    def _reject_lost_in_any(self, possible: State, action: Action) -> None:
        # A result may rule out some of several states. That is knowledge, and not an effect.
        for state in each_of(possible)[:_TRIED_MAX]:
            self._reject_lost_effect(state, action)

    def _reject_lost_effect(self, state: State, action: Action) -> None:
        try:
            after = self._model.after(state, replace(action, output=UNKNOWN))
        except ModelError:
            return  # the search reports that, if an order reaches this state
        is_stored = _holds_unknown(after) and not _holds_unknown(state)
        if not (after is ILLEGAL or is_stored or after == state):
            return
        effects = self._effects(state, action)
        if not is_stored and all(self._only_reveals(state, action, one) for one in effects):
            return
        # If the next state depends on the result, the model may have chosen to learn nothing.
        if len(effects) == 1 or (effects and after is ILLEGAL):
            did = "returns gong.ILLEGAL" if after is ILLEGAL else "leaves the state unchanged"
            self._refuse(
                action,
                f"forgets gong.UNKNOWN: {_request(action)} can change the state "
                f"{self._model.describe_states(state)}, but `step` "
                f"{'stores the marker' if is_stored else did} if its outcome is unknown. If "
                "`action.output is gong.UNKNOWN`, return the state after the operation",
            )

    def _only_reveals(self, state: State, action: Action, effect: State) -> bool:
        """Whether the action is a read, and `effect` is only what one of its results would teach.

        A miss shows that a cache has dropped its value, for example. A read without a result shows nothing,
        and the model may keep `state`, because that allows all that `effect` does.
        """
        reads = [replace(action, output=result) for result in self._results(state, action)]
        if not any(attempt(self._model, state, one) == state for one in reads):
            return False
        for read in reads:
            is_revealing = attempt(self._model, state, read) == effect
            if is_revealing and attempt(self._model, effect, read) != effect:
                return False  # an update has another effect, or none, when it is repeated
        others = [action]
        for recorded in self._actions.values():
            others += recorded[:_TRIED_MAX] + recorded[_TRIED_MAX:][-_TRIED_MAX:]
        return all(
            self._allows(state, other, output=result)
            for other in others
            for result in (other.output, *self._expected(effect, other))
            if result is not UNKNOWN and self._allows(effect, other, output=result)
        )

    def _results(self, state: State, action: Action) -> list[Value]:
        """Return some plausible results of the action."""
        recorded = [one.output for one in (action, *self._actions[action.f][:_TRIED_MAX])]
        numbers = [one for one in recorded if type(one) in (int, float)]
        texts = [f"{one}?" for one in recorded if type(one) is str]
        results = [*self._expected(state, action), *recorded, True, False, None, *texts[:2]]
        results += [max(numbers) + 1, max(numbers) + 2] if numbers else []
        return [one for one in results if one is not UNKNOWN]

    def _effects(self, state: State, action: Action) -> list[State]:
        """Return the other states to which the action leads with some plausible result."""
        found: list[State] = []
        for result in self._results(state, action):
            after = attempt(self._model, state, replace(action, output=result))
            if after is not ILLEGAL and after != state and after not in found:
                found.append(after)
        return found

    # Forms of data

    def reject_other_forms(self, rejected: list[Trial], states: list[State]) -> None:
        """Refuse a model that would accept one of these actions if its data had another form."""
        comparisons = Comparisons(self._model)
        for trial in rejected:
            if class_model(self._model) is None:
                self._reject_wrapped_state(trial)
                self._reject_other_container(trial, comparisons)
            self._reject_other_scalars(trial)
            self._reject_ordered_set(trial)
            self._reject_other_argument(trial)
        for trial in {(one.action.f, token(one.action.output)): one for one in rejected}.values():
            self._reject_other_emptiness(trial, rejected, states)
        for trial in {one.action.f: one for one in rejected}.values():
            self._reject_missing_result(trial, states)

    def reject_wrapped_results(self, rejected: list[Trial]) -> None:
        """Refuse a model that expects the `Output` of the file, which the reader has converted."""
        for operation, action, state in rejected:
            # A model that tests only the truth of a result allows any struct.
            if action.output is UNKNOWN or self._allows(state, action, output={"?": "?"}):
                continue
            bare = "" if action.output is None else action.output
            wrapped = [{name: one} for name in ("Value", "value") for one in (bare, action.output)]
            for form in (bare, *wrapped):
                if self._allows(state, action, output=form):
                    self._refuse(
                        action,
                        f"expects {show(form)} where gong has read {show(action.output)} "
                        f"({place_of(operation)}). If an Output has only the field Value, gong "
                        'takes that value, and null for "". Return the bare value, and None for ""',
                    )

    def _reject_wrapped_state(self, trial: Trial) -> None:
        state, initial = trial.state, as_written(self._model).initial
        if type(state) is not tuple or len(state) != 2:
            return
        if type(initial) is tuple and any(isinstance(one, bool) for one in initial):
            return
        for flag, rest in (state, state[::-1]):
            is_state = rest is not None if initial is None else type(rest) is type(initial)
            if isinstance(flag, bool) and is_state and self._allows(rest, trial.action):
                self._refuse(
                    trial.action,
                    f"returns a pair such as {state!r:.60}, as a Step of Porcupine does: `step` "
                    "must return only the next state, or gong.ILLEGAL",
                )

    def _reject_other_container(self, trial: Trial, comparisons: Comparisons) -> None:
        _, action, state = trial
        output = action.output
        others = [*self._expected(state, action), *(convert(output) for convert in _CONTAINERS)]
        pairs = [
            (one, output)
            for one in others
            if _is_other_form(one, output) and self._allows(state, action, output=one)
        ]
        with suppress(ModelError):  # the model need not expect this action in this state
            failed = comparisons.step(state, action)
            # Without the source, the state itself is only a guess at what was compared.
            if isinstance(failed, FailedComparison) and failed.left is not state:
                pairs += [pair for pair in (failed, failed[::-1]) if _is_other_form(*pair)]
        for own, recorded in pairs:
            self._refuse(
                action,
                f"compares {_contrast(own, recorded)} for {action.f} "
                f"({place_of(trial.operation)}): {own!r:.60} never equals {recorded!r:.60} in "
                "Python. Convert one side to the form of the other",
            )

    def _reject_other_scalars(self, trial: Trial) -> None:
        _, action, state = trial
        if action.output is UNKNOWN:
            return
        for kind, convert, least in SCALAR_FORMS:
            other = converted(action.output, convert)
            if token(other) == token(action.output) or not self._allows(
                state, action, output=other
            ):
                continue
            # A system that returns both forms may really be wrong.
            recorded = [one.output for one in self._actions[action.f]]
            is_habit = (
                sum(token(converted(one, convert)) != token(one) for one in recorded) >= least
            )
            is_habit = is_habit and not any(has_type(one, kind) for one in recorded)
            if is_habit and not self._allows(state, action, output=converted(other, changed)):
                self._refuse(
                    action,
                    f"expects {show(other)}, but {action.f} returned {show(action.output)} "
                    f"({place_of(trial.operation)}). Use the same types on both sides, because "
                    "only the representation differs",
                )

    def _reject_ordered_set(self, trial: Trial) -> None:
        operation, action, state = trial
        if not (has_set(action.output) or (operation.pycall and operation.pycall.has_set)):
            return
        expected = self._expected(state, action)
        if (own := class_model(self._model)) is not None:
            with suppress(ModelError):  # the model need not expect this action in this state
                expected = [own.compared(state, action)[1]]
        for one in expected:
            if differs_only_in_order(one, action.output):
                self._refuse(
                    action,
                    f"expects the list {show(one)}, but {action.f} returned a set with the same "
                    f"elements ({place_of(operation)}). Use a set on both sides, because only the "
                    "representation differs",
                )

    def _reject_other_argument(self, trial: Trial) -> None:
        """The keys of a JSON object are strings, even if other operations name them as numbers."""
        _, action, state = trial
        for kind, convert, _ in SCALAR_FORMS[:2]:
            other = converted(action.value, convert)
            if token(other) == token(action.value) or not self._allows(state, action, value=other):
                continue
            is_mixed = any(has_type(one.value, kind) for one in self._actions[action.f])
            # A key that was never written is absent in each form.
            if not is_mixed and self._is_specific(state, action, other):
                self._refuse(
                    action,
                    f"confuses integers with strings: it allows the result of {_request(action)} "
                    f"({place_of(trial.operation)}) only for the argument {show(other)}. The keys "
                    "of a JSON object are always strings, so convert them",
                )

    def _is_specific(self, state: State, action: Action, value: Value) -> bool:
        """Whether the action is illegal with other arguments of that form, and from the start."""
        other = converted(value, changed)
        return not (
            self._allows(state, action, value=other)
            or self._allows(self._model.initial, action, value=value)
        )

    def _reject_other_emptiness(
        self, trial: Trial, rejected: list[Trial], states: list[State]
    ) -> None:
        """Refuse a model that has another way than the history to say that there is no value."""
        _, action, state = trial
        output = action.output
        if output is UNKNOWN or output not in _EMPTY:
            return
        same = [one for one in self._actions[action.f] if token(one.output) == token(output)]
        written = (one.value for actions in self._actions.values() for one in actions)
        if any(output in scalars(value) for value in written) and output not in (None, False):
            return
        states = [state, self._model.initial, *states]
        if any(self._allows(each, one) for one in same[:HABIT_MIN] for each in states):
            return
        where = f"{action.f} returned {show(output)} ({place_of(trial.operation)})"
        if (output is None or output is False) and (raised := self._raised(state, action)):
            self._refuse(action, f"raises {raised.name} where {where}. Return that result instead")
        recorded = {token(one.output) for one in self._actions[action.f]}
        for empty in (one for one in _EMPTY if token(one) not in recorded):
            cases: set[Hashable] = {
                one.operation.index
                for one in rejected
                if one.action in same and self._allows(one.state, one.action, output=empty)
            }
            is_meant = not all(self._allows(each, action, output=empty) for each in states)
            if len(cases) >= HABIT_MIN and is_meant:
                self._refuse(
                    action,
                    f"expects {show(empty)} where {where}, as in {len(cases) - 1} other "
                    "operations. Use the same value in the model and the history",
                )

    def _reject_missing_result(self, trial: Trial, states: list[State]) -> None:
        """Refuse a method that returns None through another function, where the history acknowledges it."""
        _, action, state = trial
        if class_model(self._model) is None or self._model.is_observer(action):
            return
        # The first test is one case of the second, and spares most histories a pass over all operations.
        if action.output is not UNKNOWN and not _is_acknowledged(action):
            return
        if not all(map(_is_acknowledged, self._actions[action.f])):
            return
        if all(self._allows(each, action, output=None) for each in (state, *states)):
            self._refuse(
                action,
                f"returns None where {action.f} returned {show(action.output)} "
                f"({place_of(trial.operation)}). Return that result, or remove the `return`",
            )

    def _raised(self, state: State, action: Action) -> Raised | None:
        """Return the exception that a method of a class raises in place of its usual result."""
        own = class_model(self._model)
        with suppress(ModelError):  # the search reports that, if an order reaches this state
            result = own.compared(state, action)[1] if own and own.returns(action.f) else None
            return result if type(result) is Raised else None
        return None


def _request(action: Action) -> str:
    return action.f if action.value is None else f"{action.f} {show(action.value)}"


def _is_acknowledged(action: Action) -> bool:
    return action.output is not None and acknowledges(action.output, action.value)


def _holds_unknown(state: State) -> bool:
    if isinstance(state, frozendict):
        state = tuple(state.items())
    if isinstance(state, tuple | frozenset):
        return any(map(_holds_unknown, state))
    if state is UNKNOWN or type(state) in (int, str, float, bool, type(None)):
        return state is UNKNOWN
    return any(part is UNKNOWN for part in (fields_in(state) or {}).values())


def _is_other_form(own: Value, recorded: Value) -> bool:
    """Whether two values are unequal, although a history would store the first as the second."""
    with suppress(UnrecordableError, TypeError, CheckerError):
        return own != recorded and token(as_recorded(own, recorded)) == token(recorded)
    return False


def _contrast(own: Value, recorded: Value) -> str:
    """Name the first parts of two values whose types differ."""
    if isinstance(own, dict) and isinstance(recorded, dict):
        if own.keys() != recorded.keys():
            return "integer keys with the strings that JSON has as keys"
        return next(_contrast(own[n], recorded[n]) for n in own if own[n] != recorded[n])
    if type(own) is type(recorded) and isinstance(own, list | tuple):
        return next(_contrast(a, b) for a, b in zip(own, recorded, strict=True) if a != b)
    return f"a {type(own).__name__} with a {type(recorded).__name__}"


def _tuples(value: Value) -> Value:
    if isinstance(value, dict):
        return {name: _tuples(item) for name, item in value.items()}
    return tuple(map(_tuples, value)) if isinstance(value, list) else value


def _integer_keys(value: Value) -> Value:
    if isinstance(value, dict):
        return {number(name): _integer_keys(item) for name, item in value.items()}
    return list(map(_integer_keys, value)) if isinstance(value, list) else value


_CONTAINERS: Final[tuple[Callable[[Value], Value], ...]] = (
    _tuples,
    lambda value: list(map(_tuples, value)) if isinstance(value, list) else value,
    lambda value: tuple(value) if isinstance(value, list) else value,
    _integer_keys,
)
"""The usual forms that a value has in a state, but cannot have in JSON."""
