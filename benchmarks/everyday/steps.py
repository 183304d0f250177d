"""Four of the `classes` as models with a `step`, and without declarations."""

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
