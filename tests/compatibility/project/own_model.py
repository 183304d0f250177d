"""A test with a model of its own, whose runs therefore store their linearization."""

import itertools

import gong

NUMBERS = itertools.count()


class Count(gong.Model):
    name, operations, initial = "count", ("count",), 0

    def step(self, state, action):
        return state + 1 if action.output in (gong.UNKNOWN, state) else gong.ILLEGAL


class Client:
    def count(self):
        return next(NUMBERS)


class System(gong.System):
    nodes = 1

    def command(self, node):
        return ["sh", "-c", "echo started; exec sleep 99"]

    def is_healthy(self, node):
        return True

    def client(self, node):
        return Client()


load = gong.Workload(lambda _: gong.Request("count"), model=Count())
test = gong.Test(System, load, [], clients=1, rate=20, time_limit_s=1)
