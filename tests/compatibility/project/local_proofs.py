"""Models whose violations are proved from one key, from one result, from two, and with counted unknown outcomes."""

import gong


class Store:
    def __init__(self):
        self.values = {}

    def put(self, name, value):
        self.values[name] = value

    def get(self, name):
        return self.values.get(name)


class StoreStep(gong.Model):
    name, initial = "store", frozenset()

    def step(self, state, action):
        values = dict(state)
        if action.f == "put":
            values[action.value[0]] = action.value[1]
            return frozenset(values.items())
        is_legal = action.output is gong.UNKNOWN or action.output == values.get(action.value)
        return state if is_legal else gong.ILLEGAL


class Total:
    def __init__(self):
        self.total = 0

    def put(self, _name, value):
        self.total += value

    def get(self, _name):
        return self.total


class Falling(Total):
    pass


class Revisions:
    def __init__(self):
        self.revision = 0
        self.values = {}

    def put(self, name, value):
        self.revision += 1
        self.values[name] = value
        return self.revision

    @gong.read_only
    def get(self, name):
        return self.revision, self.values.get(name)
