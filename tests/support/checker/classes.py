"""Ordinary classes as users write them, and histories of a server that runs one, with or without a bug."""

import heapq
import json
import random
from collections import Counter, OrderedDict, defaultdict, deque
from copy import deepcopy
from dataclasses import dataclass, field

import gong
from gong.history import Operation, Outcome
from gong.history.ranks import ranks_of


class Seats:
    def __init__(self):
        self.taken = {}

    def book(self, seat, name):
        return self.taken.setdefault(seat, name) == name

    def cancel(self, seat):
        return self.taken.pop(seat, None)

    @gong.read_only
    def holder(self, seat):
        return self.taken.get(seat)

    @staticmethod
    def _request(rng, n):
        seat = f"s{rng.randrange(20)}"
        return rng.choice([("book", [seat, f"p{n}"])] * 2 + [("cancel", seat), ("holder", seat)])


class Bank:
    def __init__(self):
        self.balances = dict.fromkeys("abc", 50)

    def deposit(self, account, amount):
        self.balances[account] += amount

    def move(self, source, target, amount):
        if self.balances[source] < amount:
            return False
        self.balances[source] -= amount
        self.balances[target] += amount
        return True

    @gong.read_only
    def read(self):
        return self.balances

    @staticmethod
    def _request(rng, _):
        move = [*rng.sample("abc", 2), rng.randrange(1, 40)]
        return rng.choice([("deposit", move[1:]), ("move", move), ("read", None)])


class Log:
    def __init__(self):
        self.entries = []

    def append(self, entry):
        self.entries.append(entry)

    @gong.read_only
    def tail(self):
        return self.entries[-12:]

    @staticmethod
    def _request(rng, n):
        return rng.choice([("append", n), ("tail", None)])


class Ids:
    def __init__(self):
        self.last = 0

    def take(self, count):
        self.last += count
        return self.last

    @staticmethod
    def _request(rng, _):
        return "take", rng.randrange(1, 1000)


class Stock:
    def __init__(self):
        self.counts = Counter()

    def add(self, item, amount):
        self.counts[item] += amount

    @gong.read_only
    def count(self, item):
        return self.counts[item]

    @staticmethod
    def _request(rng, _):
        item = rng.choice("abcdef")
        return rng.choice([("add", [item, rng.randrange(1, 100)]), ("count", item)])


@dataclass
class Job:
    name: int
    tries: int = 0


@dataclass
class Jobs:
    waiting: deque = field(default_factory=deque)

    def submit(self, name):
        self.waiting.append(Job(name))
        return len(self.waiting)

    def claim(self):
        return self.waiting.popleft().name if self.waiting else None

    @staticmethod
    def _request(rng, n):
        return rng.choice([("submit", n)] * 2 + [("claim", None)] * 3)


class Groups:
    def __init__(self):
        self.members = defaultdict(set)

    def join(self, group, name):
        self.members[group].add(name)

    def clear(self, group):
        return len(self.members.pop(group, ()))

    @gong.read_only
    def names(self, group):
        return self.members.get(group, set())

    @staticmethod
    def _request(rng, n):
        group = rng.randrange(4)
        return rng.choice([("join", [group, f"p{n}"]), ("names", group)] * 3 + [("clear", group)])


class Cache:
    """It evicts by the order of a plain dictionary."""

    def __init__(self):
        self.entries = {}

    def put(self, key, value):
        self.entries.pop(key, None)
        self.entries[key] = value
        if len(self.entries) > 2:
            del self.entries[next(iter(self.entries))]

    @gong.read_only
    def get(self, key):
        return self.entries.get(key)

    @staticmethod
    def _request(rng, n):
        key = rng.choice("abc")
        return rng.choice([("put", [key, n]), ("get", key)])


class Scheduler:
    def __init__(self):
        self.heap, self.done = [], OrderedDict()

    def push(self, priority, name):
        heapq.heappush(self.heap, (priority, name))

    def pop(self):
        if not self.heap:
            return None
        priority, name = heapq.heappop(self.heap)
        self.done[name % 2] = priority
        return priority, name

    @staticmethod
    def _request(rng, n):
        return rng.choice([("push", [rng.randrange(9), n])] * 2 + [("pop", None)] * 3)


CLASSES = (Seats, Bank, Log, Ids, Stock, Jobs, Groups, Cache, Scheduler)


def respond(target, f, value):
    """Call a method, and return the result as it arrives in JSON."""
    count = getattr(target, f).__code__.co_argcount - 1
    result = getattr(target, f)(*([] if count == 0 else [value] if count == 1 else value))
    return json.loads(json.dumps(result, default=sorted, sort_keys=True))


def served(kind, seed, *, length, clients=3, crashes=0, bug=None):
    """Return a history of a server that runs the class, and the index of the write that `bug` has hit.

    The bug is "lost" or "repeated". It hits one write in the second half, which then changes the object.
    """
    rng, free, plans = random.Random(seed), [0.0] * clients, []
    for n in range(length):
        process = min(range(clients), key=free.__getitem__)
        call = free[process] + rng.random()
        effect = call + rng.random()
        free[process] = effect + rng.random()
        plans.append((effect, n, process, call, free[process], *kind._request(rng, n)))
    crashed = set(rng.sample(range(length), crashes))
    target, outputs, hit = kind(), {}, None
    for _, n, _, _, _, f, value in sorted(plans):
        if bug and hit is None and n >= length // 2 and n not in crashed:
            changed = deepcopy(target)
            outputs[n] = respond(changed, f, value)
            twice = deepcopy(changed)
            respond(twice, f, value)
            if vars(changed) != vars(twice if bug == "repeated" else target):
                hit, target = n, twice if bug == "repeated" else target
                continue
        if n not in crashed or rng.random() < 0.5:
            outputs[n] = respond(target, f, value)
    calls, returns = ranks_of([(p[3], None if p[1] in crashed else p[4]) for p in plans])
    history = [
        Operation(
            index=n, process=clients + n if n in crashed else process, f=f, value=value,
            output=None if n in crashed else outputs[n], call=calls[n], return_=returns[n],
            outcome=Outcome.UNKNOWN if n in crashed else Outcome.OK,
            call_time=calls[n], return_time=returns[n],
        )
        for _, n, process, _, _, f, value in plans
    ]  # fmt: skip
    return history, hit


class Stepping(gong.Model):
    """One of the classes, written with a `step`. `respond` returns the result and the next state."""

    def step(self, state, action):
        result, after = self.respond(state, action.f, action.value)
        return after if action.output in (result, gong.UNKNOWN) else gong.ILLEGAL

    def is_observer(self, action):
        return action.f in ("holder", "read", "tail", "count")


class SteppingSeats(Stepping):
    name, initial = "seats", frozenset()

    def respond(self, state, f, value):
        taken = dict(state)
        if f == "book":
            result = taken.setdefault(value[0], value[1]) == value[1]
        else:
            result = taken.get(value) if f == "holder" else taken.pop(value, None)
        return result, frozenset(taken.items())


class SteppingBank(Stepping):
    name, initial = "bank", (("a", 50), ("b", 50), ("c", 50))

    def respond(self, state, f, value):
        balances = dict(state)
        if f == "read" or (f == "move" and balances[value[0]] < value[2]):
            return f == "read" and balances, state
        if f == "move":
            balances[value[0]] -= value[2]
        balances[value[-2]] += value[-1]
        return f == "move" or None, tuple(balances.items())


class SteppingLog(Stepping):
    name, initial = "log", ()

    def respond(self, state, f, value):
        return (list(state), state) if f == "tail" else (None, (*state, value)[-12:])


class SteppingIds(Stepping):
    name, initial = "ids", 0

    def respond(self, state, _, value):
        return state + value, state + value


STEPPING = {Seats: SteppingSeats(), Bank: SteppingBank(), Log: SteppingLog(), Ids: SteppingIds()}
