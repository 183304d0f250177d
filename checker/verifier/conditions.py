"""Check that each shrinking step of a certificate is sound, and apply it.

The conditions are written from the rules in `gong.checker.support.shrink_steps` and from the sequential
specifications, independently of the shrinker, so a bug would have to occur in both to go unnoticed.
Each rule has one function, which either returns why the step is not allowed or deletes the
operations.
"""

from collections.abc import Hashable, Iterator
from math import inf
from typing import Final

lazy from gong.checker.model import ANYWHERE, ILLEGAL, UNKNOWN, Action, Model, Several, State
lazy from gong.checker.models.locality import Locality
lazy from gong.checker.support.shrink_steps import Rule, Step
lazy from gong.checker.values import token
lazy from gong.checker.verifier import additions
lazy from gong.checker.verifier.items import Item
lazy from gong.checker.verifier.known_models import is_elementary, is_versioned
lazy from gong.history import Operation, Outcome

_HOLDS_ONE_VALUE: Final = ("register", "cas-register", "kv")
_HOLDS_MANY: Final = ("fifo-queue", "stack", "priority-queue")
_SETS: Final = ("set", "set that answers nothing")
_BLIND: Final = ("write", "put", "delete")
_PUTS_IN: Final = ("enqueue", "push", "insert")


class RemainingHistory:
    """What remains of a history while the steps are applied one by one."""

    def __init__(self, operations: list[Operation], model: Model) -> None:
        self.model: Final = model
        self.kind: Final = model.name if is_elementary(model) else None
        self.initial: State = model.initial
        self.is_counted = False
        """Whether the state has been reduced to a count (`additions.count_step`)."""
        self.items: dict[int, Item] = {
            o.index: Item(
                o.index,
                o.call,
                o.return_ if o.outcome is Outcome.OK and o.return_ is not None else inf,
                model.action(o),
            )
            for o in operations
            if o.outcome is not Outcome.FAILED
        }

    def take(self, step: Step) -> str | None:
        """Apply one step and return None, or return why the step is not sound."""
        if step.rule in (Rule.UNTIL, Rule.AFTER, Rule.COUNTED):
            item = None if step.operation is None else self.items.get(step.operation)
            if item is None or not item.is_required:
                return (
                    f"the rule {step.rule.value} names operation {step.operation}, which is not "
                    "among the remaining completed operations"
                )
            if step.rule is Rule.COUNTED:
                return self._count(item)
            return self._until(item) if step.rule is Rule.UNTIL else self._after(item)
        carry_out = {
            Rule.ELEMENTS: self._only_elements,
            Rule.UNOBSERVED: self._unobserved,
            Rule.SETTLED: self._settle,
        }.get(step.rule)
        if carry_out is not None:
            return carry_out(step)
        allowed = self._allowed(step)
        if allowed is None:
            return f"the rule {step.rule.value} is not allowed at this position"
        wanted = set(step.operations or ())
        if step.operations is None:
            wanted = allowed.difference(step.keep or ())
        if not wanted <= allowed:
            return (
                f"operation {min(wanted - allowed)} may not be deleted by the rule "
                f"{step.rule.value}"
            )
        for index in wanted:
            del self.items[index]
        return None

    def after(self, state: State, action: Action) -> State:
        """Return the state after an action, in the current representation of states."""
        if self.is_counted:
            return additions.count_step(state, action)
        return self.model.after(state, action)

    def _allowed(self, step: Step) -> set[int] | None:
        """Return the operations that the step's rule may delete, or None for other rules."""
        match step.rule:
            case Rule.OBSERVERS:
                return {i for i, item in self.items.items() if self._is_observer(item.action)}
            case Rule.VALUES:
                return self._of_values_that_may_go(self._staying(step))
            case Rule.IDLE:
                return self._idle()
            case _:
                return None

    def _staying(self, step: Step) -> set[int]:
        return (
            set(step.keep or ())
            if step.operations is None
            else self.items.keys() - set(step.operations)
        )

    # Cuts at the end and at the start of the history.

    def _until(self, last: Item) -> str | None:
        end = last.end
        self.items = {i: item for i, item in self.items.items() if item.call < end}
        for item in self.items.values():
            if item.end > end:
                item.end = inf
        return None

    def _after(self, first: Item) -> str | None:
        states = self._states_after(first)
        if len(states) != 1:
            return f"the state after operation {first.index} is not certain"
        (self.initial,) = states
        del self.items[first.index]
        for item in list(self.items.values()):
            if item.end < first.call:
                del self.items[item.index]
            elif item.call < first.end:
                item.end = inf
        return None

    def _count(self, first: Item) -> str | None:
        if not self.is_counted:
            count = additions.initial_count(self.kind, self.initial, self.items.values())
            if count is None:
                return "only a lock, or one element of a set, can be counted"
            self.initial, self.is_counted = count, True
        total, left = additions.count_until(first.end, self.items.values())
        self.initial += total
        self.items = {item.index: item for item in left}
        return None

    def _states_after(self, item: Item) -> list[State]:  # noqa: PLR0911 - a table of cases
        """Return the only possible state after `item` as a list, or [] if there may be several."""
        f, value, output = item.action.f, item.action.value, item.action.output
        empty = type(self.model).initial
        if self.is_counted:
            return []
        if self.kind in _HOLDS_ONE_VALUE and (f in _BLIND or f in ("read", "get")):
            return [_left_behind(item.action) if f in _BLIND else token(output)]
        if self.kind in _HOLDS_ONE_VALUE and f == "cas" and output is not False:
            return [token(value[1])]
        if self.kind in _HOLDS_MANY and f not in _PUTS_IN and output is None:
            return [empty]
        if self.kind == "set" and f != "read":
            return self._set_of_one(item)
        match self.kind, f:
            case "counter", "read" if not self._are_sums_exact():
                return []  # the read may be rounded, so it does not fix the sum
            case "append-list", "read":
                return [tuple(token(element) for element in output or ())]
            case "set", "read":
                return [frozenset(token(element) for element in output)]
            case "mutex", _ if output is not False:
                # A successful acquire found the lock free.
                return [empty if f == "release" else self.model.step(empty, item.action)]
            case _:
                return self._declared_states(item.action)

    def _are_sums_exact(self) -> bool:
        """Whether a counter holds an integer that no store has rounded, in every order."""
        amounts = [item.action.value for item in self.items.values() if item.action.f == "add"]
        numbers = [self.initial, *amounts]
        if all(type(number) is int for number in numbers):
            return True
        return all(n % 1 == 0 for n in numbers) and sum(abs(int(n)) for n in numbers) <= 2**53

    def _declared_states(self, action: Action) -> list[State]:
        """Return the state after `action` if the model's source or its declarations determine it."""
        shown = Locality(self.model, (item.action for item in self.items.values()))
        if (state := shown.state_after(action, self.initial)) is not None:
            states: list[State] = [state]
        elif self.model.overwrites(action):
            states = [self.model.step(self.initial, action)]
        elif self.model.only_in(action) is not ANYWHERE:
            states = [self.model.step(self.model.only_in(action), action)]
        else:
            states = []
        return [s for s in states if s is not ILLEGAL and not isinstance(s, Several)]

    def _set_of_one(self, item: Item) -> list[State]:
        element = token(item.action.value)
        for other in self.items.values():
            if other.action.f == "read" or token(other.action.value) != element:
                return []
        without = frozenset(e for e in self.initial if e != element)
        is_out = item.action.f == "remove" or (
            item.action.f == "contains" and item.action.output is False
        )
        return [without if is_out else without | {element}]

    # Deletions of operations on which nothing depends.

    def _is_observer(self, action: Action) -> bool:
        if is_versioned(self.model):  # these only rule out versions
            return action.f in ("get", "read") or action.output is False
        return self.model.is_observer(action) or (self.kind in _HOLDS_MANY and action.f == "peek")

    def _of_values_that_may_go(self, stay: set[int]) -> set[int]:
        if self.is_counted:
            return set()
        if self.kind in _HOLDS_ONE_VALUE:
            return self._of_replaced_values(stay)
        if self.kind in (*_HOLDS_MANY, *_SETS, "append-list"):
            return self._of_elements(stay)
        if self.kind == "mutex":
            return self._of_sessions(stay)
        return self._of_other_keys(stay)

    def _of_other_keys(self, stay: set[int]) -> set[int]:
        """Return the calls of a user's model that touch nothing which a remaining call can read."""
        found = Locality(self.model, (item.action for item in self.items.values())).keys
        keys = {} if found is None else dict(zip(self.items, found, strict=True))
        read = {key for index, key in keys.items() if index in stay}
        return set() if None in read else {index for index, key in keys.items() if key not in read}

    def _of_sessions(self, stay: set[int]) -> set[int]:
        """Return the operations of sessions that no remaining session can have observed."""
        fixed: set[Hashable] = {self.initial[1]} if isinstance(self.initial, tuple) else set()
        refused = set()
        """The sessions that found the lock held, possibly by a session that is being deleted."""
        for item in self.items.values():
            if item.action.value is None:
                return set()
            if item.index in stay:
                fixed.add(token(item.action.value))
            if item.action.f == "acquire" and item.action.output is False and item.is_required:
                refused.add(token(item.action.value))
        if not fixed.isdisjoint(refused):
            return set()
        if self.initial == "held":
            return set()
        return {i for i, item in self.items.items() if token(item.action.value) not in fixed}

    def _settle(self, step: Step) -> str | None:
        """Delete operations after every read, and fold leading ones into the initial state."""
        after, before = self._placed()
        wanted = set(step.operations or ())
        if step.operations is None:
            wanted = (after | {index for index, _ in before}) - set(step.keep or ())
        for index, state in before:
            if index not in wanted and self.kind != "counter":
                break  # later appends cannot join the initial state without this one
            if index in wanted:
                self.initial = self.initial + state if self.kind == "counter" else state
                after.add(index)
        if step.operations is None:
            wanted &= after
        if not wanted <= after:
            return (
                f"operation {min(wanted - after)} may not be deleted by the rule {step.rule.value}"
            )
        for index in wanted:
            del self.items[index]
        return None

    def _placed(self) -> tuple[set[int], list[tuple[int, State]]]:
        items = self.items.values()
        if self.is_counted:
            return additions.uncountable(self.initial, items), []
        if self.kind == "counter":
            late, early = additions.placed_adds(self.initial, items)
            return late, list(early.items())
        if self.kind in ("kv", "append-list"):
            return additions.placed_appends(self.kind, self.initial, items)
        return set(), []

    def _of_elements(self, stay: set[int]) -> set[int]:
        initial = self._initial_elements()
        fixed = set() if self.kind in _SETS else set(initial)
        fixed |= {e for i in stay if i in self.items for e in _elements(self.items[i].action)}
        reads = [
            {token(element) for element in item.action.output or ()}
            for item in self.items.values()
            if item.is_required and item.action.f == "read"
        ]

        def may_go(element: Hashable) -> bool:
            if element in fixed:
                return False
            is_in = self.kind in _SETS and element in initial
            return all((element in seen) == is_in for seen in reads)

        return {
            item.index
            for item in self.items.values()
            if any(may_go(element) for element in _elements(item.action))
        }

    def _initial_elements(self) -> list[Hashable]:
        state = self.initial
        if self.kind == "priority-queue" and isinstance(state, frozenset):
            (state,) = state  # the state lists all possible contents, and initially there is one
        return list(state)

    def _only_elements(self, step: Step) -> str | None:
        """Project a set or a list onto the elements that the step names."""
        if self.kind not in (*_SETS, "append-list") or self.is_counted or not step.elements:
            return (
                f"the rule {step.rule.value} applies only to sets and lists, and must name the "
                "elements to keep"
            )
        values = {token(value): value for value in step.elements}
        for item in list(self.items.values()):
            f, output = item.action.f, item.action.output
            if f != "read":
                if token(item.action.value) not in values:
                    del self.items[item.index]
                continue
            if output is not UNKNOWN:
                output = [value for value in output or () if token(value) in values]
            item.action = Action("read", None, output, item.action.key)
            if (
                len(values) == 1 and self.kind in _SETS
            ):  # a read of one element is equivalent to `contains`
                answer = output if output is UNKNOWN else bool(output)
                item.action = Action("contains", step.elements[0], answer, item.action.key)
        self.initial = type(self.initial)(e for e in self.initial if e in values)
        return None

    def _of_replaced_values(self, stay: set[int]) -> set[int]:
        fixed: set[Hashable] = set()
        """The values that a remaining operation uses, and those from which a cas leads to them."""
        back: dict[Hashable, set[Hashable]] = {}
        misses: set[Hashable] = set()
        strings_are_fixed = False
        everything = list(self._register_uses())
        for item, before, after in everything:
            if item.action.f == "append":
                strings_are_fixed = True
            elif item.action.f == "cas" and item.action.output is False:
                misses.add(token(item.action.value[0]))
            elif before and after:
                back.setdefault(after[0], set()).add(before[0])
            if item.index in stay:
                fixed.update(before, after)
        if misses:
            fixed.add(self.initial)
        todo = list(fixed)
        if strings_are_fixed:
            todo += [v for after in back for v in (after,) if v is None or isinstance(v, str)]
        while todo:
            value = todo.pop()
            fixed.add(value)
            todo += [old for old in back.get(value, ()) if old not in fixed]

        def may_go(value: Hashable) -> bool:
            is_string = value is None or isinstance(value, str)
            return value not in fixed and not (strings_are_fixed and is_string)

        if not all(may_go(old) for old in misses):
            return set()  # without the deleted values, a mismatched cas might match
        return {
            item.index
            for item, before, after in everything
            if (after or before) and may_go((after or before)[0])
        }

    def _register_uses(self) -> Iterator[tuple[Item, list[Hashable], list[Hashable]]]:
        """Yield each operation with the value that it must find and the value that it leaves."""
        for item in self.items.values():
            f, value, output = item.action.f, item.action.value, item.action.output
            if f in _BLIND:
                yield item, [], [_left_behind(item.action)]
            elif f in ("read", "get") and output is not UNKNOWN:
                yield item, [token(output)], []
            elif f == "cas" and output is not False:
                yield item, [token(value[0])], [token(value[1])]
            else:
                yield item, [], []

    def _unobserved(self, step: Step) -> str | None:
        if self.kind not in _HOLDS_ONE_VALUE or step.operations is None:
            return (
                f"the rule {step.rule.value} applies only to registers, and must name the "
                "operations to delete"
            )
        for index in step.operations:
            item = self.items.pop(index, None)
            if item is None or not self._has_no_effect(item):
                return f"operation {index} may not be deleted by the rule {step.rule.value}"
        return None

    def _has_no_effect(self, gone: Item) -> bool:
        """Return whether no other operation can observe that `gone` took effect."""
        f, value, output = gone.action.f, gone.action.value, gone.action.output
        if self.kind == "kv" and additions.is_of_texts(gone, self.items.values()):
            return additions.is_unseen_text(gone, self.items.values(), self.initial)
        if f not in _BLIND and (f != "cas" or output is False):
            return False
        left = token(value[1]) if f == "cas" else _left_behind(gone.action)
        replaced = inf
        """The rank by which the value of `gone` had certainly been replaced."""
        telling = []
        for other in self.items.values():
            fits = self._fits(other, left)
            if fits and not (other.end < gone.call):
                telling.append(other)
            if not fits and other.is_required and other.call > gone.end:
                replaced = min(replaced, other.end)
        return all(other.call > replaced for other in telling)

    def _fits(self, item: Item, state: State) -> bool:
        """Return whether `item` is legal in `state`, and is required or changes the state."""
        if item.action.f in _BLIND:
            return False
        after = self.model.step(state, item.action)
        return after is not ILLEGAL and (item.is_required or after != state)

    def _idle(self) -> set[int]:
        """Return the optional removals for which no element is left to remove."""
        if self.kind not in _HOLDS_MANY:
            return set()
        surplus: dict[Hashable, int] = {}
        for element in self._initial_elements():
            surplus[element] = surplus.get(element, 0) + 1
        removals = []
        for item in self.items.values():
            action = item.action
            if action.f in _PUTS_IN:
                element = token(action.value)
                surplus[element] = surplus.get(element, 0) + 1
            elif action.f != "peek" and action.output is not None:
                if item.is_required:
                    element = token(action.output)
                    surplus[element] = surplus.get(element, 0) - 1
                else:
                    removals.append(item)
        spare = {element for element, count in surplus.items() if count > 0}
        return {
            item.index
            for item in removals
            if not spare
            or (item.action.output is not UNKNOWN and token(item.action.output) not in spare)
        }


def _left_behind(action: Action) -> Hashable:
    """Return the value after a write, put or delete."""
    return None if action.f == "delete" else token(action.value)


def _elements(action: Action) -> list[Hashable]:
    """Return the element that an operation on a collection concerns, as a list of at most one."""
    if action.f in (*_PUTS_IN, "add", "remove", "contains", "append"):
        return [token(action.value)]
    is_about_none = action.f == "read" or action.output is None or action.output is UNKNOWN
    return [] if is_about_none else [token(action.output)]
