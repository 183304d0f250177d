"""The `classes` as models with a `step`, and without declarations."""

from gong import ILLEGAL, UNKNOWN, Action, Model, State


def _if_returns(action: Action, expected: object, state: State) -> State:
    return state if action.output is UNKNOWN or action.output == expected else ILLEGAL


class Counter(Model):
    name, initial = "counter", 0

    def step(self, state: State, action: Action) -> State:
        if action.f == "add":
            return state + action.value
        return _if_returns(action, state, state)


class Bank(Model):
    name, initial = "bank", (1000,) * 5

    def step(self, state: State, action: Action) -> State:
        balances = list(state)
        if action.f == "read":
            return _if_returns(action, balances, state)
        source, target, amount = action.value
        is_covered = balances[source] >= amount
        if is_covered:
            balances[source] -= amount
            balances[target] += amount
        return _if_returns(action, is_covered, tuple(balances))


class Register(Model):
    name, initial = "register", 0

    def step(self, state: State, action: Action) -> State:
        if action.f == "write":
            return action.value
        return _if_returns(action, state, state)


class Stream(Model):
    name, initial = "stream", (0, 0)

    def step(self, state: State, action: Action) -> State:
        if action.f == "read":
            return _if_returns(action, list(state), state)
        count, last = action.value
        return _if_returns(action, state[0] + count, (state[0] + count, last))


class Map(Model):
    name, initial = "map", frozenset[tuple[int, int]]()

    def step(self, state: State, action: Action) -> State:
        entries = dict(state)
        if action.f == "get":
            return _if_returns(action, entries.get(action.value), state)
        if action.f == "put":
            entries[action.value[0]] = action.value[1]
        else:
            entries.pop(action.value, None)
        return frozenset(entries.items())


class Versioned(Model):
    name, initial = "versioned", (0, 0)

    def step(self, state: State, action: Action) -> State:
        if action.f == "read":
            return _if_returns(action, list(state), state)
        value, version = action.value
        is_current = version == state[1]
        return _if_returns(action, is_current, (value, state[1] + 1) if is_current else state)


class Revisions(Model):
    name, initial = "revisions", (0, frozenset[tuple[int, int]]())

    def step(self, state: State, action: Action) -> State:
        revision, entries = state[0], dict(state[1])
        if action.f == "get":
            return _if_returns(action, [revision, entries.get(action.value)], state)
        entries[action.value[0]] = action.value[1]
        return _if_returns(action, revision + 1, (revision + 1, frozenset(entries.items())))


class Queue(Model):
    name, initial = "queue", ()

    def step(self, state: State, action: Action) -> State:
        if action.f == "offer":
            return (*state, action.value)
        head = state[0] if state else None
        return _if_returns(action, head, state[1:] if action.f == "poll" else state)


class MultiRegister(Model):
    name, initial = "multi-register", (0,) * 3

    def step(self, state: State, action: Action) -> State:
        values = list(state)
        if action.f == "read":
            return _if_returns(action, values, state)
        for name, value in action.value:
            values[name] = value
        return tuple(values)


class FencedLock(Model):
    name, initial = "fenced-lock", (0, 0)

    def step(self, state: State, action: Action) -> State:
        owner, fence = state
        if action.f == "read":
            return _if_returns(action, [owner, fence], state)
        if action.f == "release":
            is_owner = owner == action.value
            return _if_returns(action, is_owner, (0, fence) if is_owner else state)
        if owner:
            return _if_returns(action, None, state)
        return _if_returns(action, fence + 1, (action.value, fence + 1))


class Promises(Model):
    name, initial = "promises", frozenset[tuple[int, int]]()

    def step(self, state: State, action: Action) -> State:
        statuses = dict(state)
        if action.f == "get":
            return _if_returns(action, statuses.get(action.value), state)
        if action.f == "search":
            names = sorted(name for name, status in state if status == action.value)
            return _if_returns(action, names, state)
        name, status = (action.value, 1) if action.f == "create" else action.value
        is_allowed = statuses.get(name) == (None if action.f == "create" else 1)
        if is_allowed:
            statuses[name] = status
        return _if_returns(action, is_allowed, frozenset(statuses.items()))
