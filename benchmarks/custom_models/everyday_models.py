"""Twelve models in the styles that people write, for the histories with crashes of `benchmarks.custom_models.plain`.

They are lists, sets, maps and records. None has a declaration, and many reads return only a part of the state.
"""

from dataclasses import dataclass, replace
from typing import NamedTuple

from gong import ILLEGAL, UNKNOWN, Action, Model, State


def _if_returns(action: Action, expected: object, state: State) -> State:
    return state if action.output is UNKNOWN or action.output == expected else ILLEGAL


class Journal(Model):
    """A list that is read as a whole."""

    name, initial = "journal", ()

    def step(self, state: State, action: Action) -> State:
        match action.f:
            case "append":
                return state + (action.value,)  # noqa: RUF005 - people write both forms
            case _:
                return _if_returns(action, list(state), state)


class Feed(Model):
    """A list of which a read returns the last few entries."""

    name, initial = "feed", ()

    def step(self, state: State, action: Action) -> State:
        if action.f == "post":
            return (*state, action.value)
        return _if_returns(action, list(state[-action.value :]), state)


class Ledger(Model):
    """A list whose entries are read by their position, and whose length can be read."""

    name, initial = "ledger", ()

    def step(self, state: State, action: Action) -> State:
        match action:
            case Action(f="append", value=entry):
                return (*state, entry)
            case Action(f="entry", value=position):
                return _if_returns(
                    action, state[position] if position < len(state) else None, state
                )
        return _if_returns(action, len(state), state)


class Undo(Model):
    """A stack."""

    name, initial = "undo", ()

    def step(self, state: State, action: Action) -> State:
        if action.f == "push":
            return (*state, action.value)
        if not state:
            return _if_returns(action, None, state)
        *rest, top = state
        return _if_returns(action, top, tuple(rest))


class Members(Model):
    """A set that is listed as a whole."""

    name = "members"
    initial: State = frozenset()

    def step(self, state: State, action: Action) -> State:
        if action.f == "join":
            return state | {action.value}
        if action.f == "leave":
            return state - {action.value}
        return state if action.output is UNKNOWN or set(action.output) == state else ILLEGAL


class Tags(Model):
    """A set of which a read returns one membership, or the size."""

    name = "tags"
    initial: State = frozenset()

    def step(self, state: State, action: Action) -> State:
        if action.f == "tag":
            return state.union([action.value])
        return _if_returns(
            action, action.value in state if action.f == "has" else len(state), state
        )


class Directory(Model):
    """A map that is stored as sorted pairs."""

    name, initial = "directory", ()

    def step(self, state: State, action: Action) -> State:
        entries = dict(state)
        if action.f == "lookup":
            return _if_returns(action, entries.get(action.value), state)
        if action.f == "bind":
            name, address = action.value
            entries[name] = address
        else:
            entries.pop(action.value, None)
        return tuple(sorted(entries.items()))


class Stock(Model):
    """A map of counts, none of which may become negative."""

    name = "stock"
    initial: State = frozenset()

    def step(self, state: State, action: Action) -> State:
        if action.f == "count":
            return _if_returns(action, self.count(state, action.value), state)
        item, amount = action.value
        left = self.count(state, item) + (amount if action.f == "restock" else -amount)
        if left < 0:
            return _if_returns(action, False, state)
        others = frozenset((name, count) for name, count in state if name != item)
        return _if_returns(action, True, others | {(item, left)})

    def count(self, state: State, item: str) -> int:
        """Return the number in stock."""
        return next((count for name, count in state if name == item), 0)


class Scores(Model):
    """A map of each player's best score, which is read as a whole."""

    name, initial = "scores", ()

    def step(self, state: State, action: Action) -> State:
        best = dict(state)
        if action.f == "table":
            return _if_returns(action, best, state)
        player, score = action.value
        return tuple(sorted({**best, player: max(score, best.get(player, 0))}.items()))


class Person(NamedTuple):
    """The state of `Profile`."""

    name: str | None = None
    email: str | None = None
    visits: int = 0


class Profile(Model):
    """A named tuple whose fields are read one at a time."""

    name, initial = "profile", Person()

    def step(self, state: State, action: Action) -> State:
        match action.f, action.value:
            case "set", [field, value]:
                return state._replace(**{field: value})
            case "visit", _:
                return state._replace(visits=state.visits + 1)
        return _if_returns(action, getattr(state, action.value), state)


@dataclass(frozen=True)
class Funds:
    """The state of `Account`."""

    balance: int = 0
    version: int = 0

    def plus(self, amount: int) -> Funds:
        """Return the funds after a change."""
        return Funds(self.balance + amount, self.version + 1)


class Account(Model):
    """A frozen dataclass with a method."""

    name, initial = "account", Funds()

    def step(self, state: State, action: Action) -> State:
        if action.f == "deposit":
            return state.plus(action.value)
        if action.f == "withdraw":
            is_covered = state.balance >= action.value
            return _if_returns(
                action, is_covered, state.plus(-action.value) if is_covered else state
            )
        return _if_returns(action, {"balance": state.balance, "version": state.version}, state)


@dataclass(frozen=True, slots=True)
class Page:
    """The state of `Document`."""

    title: str = ""
    comments: tuple[str, ...] = ()


class Document(Model):
    """A record with a list in it."""

    name, initial = "document", Page()

    def step(self, state: State, action: Action) -> State:
        if action.f == "rename":
            return replace(state, title=action.value)
        if action.f == "comment":
            return replace(state, comments=(*state.comments, action.value))
        found = state.title if action.f == "title" else list(state.comments)
        return _if_returns(action, found, state)
