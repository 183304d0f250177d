"""Histories of objects whose writes return a result, from a correct object or with one wrong result."""

from itertools import count
from random import Random

from msgspec.structs import replace

from gong.history import Operation, Outcome

MODELS = ("versioned-kv", "revisioned-kv", "offset-log", "swap-register")


class _Object:
    """A correct object, which also chooses the requests from what its clients have seen."""

    def __init__(self, model, random, values, gaps):
        self._model, self._random, self._gaps = model, random, gaps
        self._values = values
        self._numbers = count()
        self._entries, self._logs, self._seen = {}, {}, {}
        self._revision = 0

    def request(self, key):
        random, seen = self._random, self._seen.get(key, 0)
        value = random.randrange(self._values) if self._values else next(self._numbers)
        if self._model == "offset-log":
            return random.choice([("append", value), ("read", max(0, seen - random.randrange(3)))])
        if self._model == "swap-register":
            return random.choice([("put", value), ("get", None)])
        return random.choice([("put", value), ("get", None), ("cas", [seen, value])])

    def perform(self, f, key, value):
        if self._model == "offset-log":
            log = self._logs.setdefault(key, [])
            if f == "read":
                return log[value:]
            log.append(value)
            return len(log) - 1
        old, version = self._entries.get(key, (None, 0))
        if f == "get":
            return old if self._model == "swap-register" else [old, version]
        if f == "cas" and value[0] != version:
            return False
        previous = self._revision if self._model == "revisioned-kv" else version
        self._revision = previous + 1 + (self._random.random() < self._gaps)
        self._entries[key] = value[1] if f == "cas" else value, self._revision
        return old if self._model == "swap-register" else self._revision

    def learn(self, f, key, output):
        if self._model != "swap-register" and f != "read" and output is not False:
            self._seen[key] = output[1] if f == "get" else output


def versioned_history(
    model, *, seed, operations, clients, keys=2, unknown=0.0, values=None, gaps=0.0
):
    """Return a linearizable history. Half of the operations with unknown outcome take effect.

    Values are unique unless `values` gives their number. `gaps` is the share of skipped versions.
    """
    random = Random(seed)
    served = _Object(model, random, values, gaps)
    done, flying, ranks = [], {}, count()
    while flying or len(done) < operations:
        client = random.randrange(clients)
        if client not in flying:
            if len(done) < operations:
                key = f"k{random.randrange(keys)}"
                flying[client] = [len(done), key, *served.request(key), next(ranks)]
                done.append(None)
            continue
        index, key, f, value, call, *result = flying[client]
        is_lost = random.random() < unknown / 2
        if not result and not is_lost:
            flying[client].append(served.perform(f, key, value))
            continue
        del flying[client]
        end, output = (None, None) if is_lost else (next(ranks), result[0])
        if not is_lost:
            served.learn(f, key, output)
        done[index] = Operation(
            index=index, process=index if is_lost else client + operations, f=f, key=key,
            value=value, output=output, outcome=Outcome.UNKNOWN if is_lost else Outcome.OK,
            call=call, return_=end, call_time=call, return_time=end,
        )  # fmt: skip
    return done


def with_wrong_result(history, random):
    """Give one operation a similar result, or the result of another operation of its kind."""
    done = [operation for operation in history if operation.outcome is Outcome.OK]
    if not done:
        return history
    victim = random.choice(done)
    output = random.choice([other.output for other in done if other.f == victim.f])
    if type(output) is int and output > 0:
        output = max(1, output + random.choice((-1, 0, 0, 1)))
    elif victim.f == "get" and isinstance(output, list) and output[1]:
        output = [output[0], max(1, output[1] + random.choice((-1, 0, 0, 1)))]
    if victim.f == "cas" and random.random() < 0.5:
        output = victim.value[0] + 1 if victim.output is False else False
    return [replace(o, output=output) if o is victim else o for o in history]
