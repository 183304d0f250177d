"""Histories of a store with range reads and watches, from a correct store or with one wrong result."""

from copy import deepcopy
from itertools import count

from msgspec.structs import replace

from gong.history import Operation, Outcome


def covers(key, query, other):
    """Return whether a request with this key or this query is about the key `other`."""
    if key is not None:
        return other == key
    start, end = query.get("start"), query.get("end")
    return (start is None or start <= other) and (end is None or other < end)


class Store:
    """A correct store with revisions, which also chooses the requests."""

    KINDS = (
        "put",
        "put",
        "write-many",
        "delete",
        "delete-range",
        "get",
        "range",
        "range",
        "watch",
        "watch",
    )
    LIMITED = 0.4

    def __init__(self, random, *, keys, values=None, gaps=0.0, silent=0.0, is_gapless=False):
        """`gaps` is the share of skipped revisions, and `silent` that of writes without a result."""
        self.random, self.keys, self.values = random, keys, values
        self.gaps, self.silent, self.is_gapless = 0 if is_gapless else gaps, silent, is_gapless
        self.numbers, self.revision, self.rows, self.log = count(), 0, {}, []

    def value(self):
        return self.random.randrange(self.values) if self.values else next(self.numbers)

    def bounds(self):
        low, high = sorted(self.random.choices(range(len(self.keys)), k=2))
        bounds = {"start": self.keys[low]} if low else {}
        return bounds | ({"end": self.keys[high + 1]} if high + 1 < len(self.keys) else {})

    def request(self):
        random = self.random
        f, key = random.choice(self.KINDS), random.choice(self.keys)
        if f in ("put", "get", "delete"):
            return f, key, self.value() if f == "put" else None
        if f == "write-many":
            keys = random.sample(self.keys, 2)
            return f, None, [[k, random.choice((None, self.value()))] for k in keys]
        query = self.bounds()
        if f == "range" and random.random() < self.LIMITED:
            query["limit"] = random.randint(1, 2)
        if self.revision and random.random() < {"range": 0.2, "watch": 0.8}.get(f, 0):
            query["revision"] = random.randint(max(1, self.revision - 5), self.revision)
        return f, None, query

    def read(self, key, query):
        rows = dict(self.rows)
        for other, _, revision, old in reversed(self.log):
            if revision <= query.get("revision", self.revision):
                break
            rows[other] = old and [other, *old]
        found = [rows[k] for k in sorted(rows) if rows[k] and covers(key, query, k)]
        return found[: query.get("limit")]

    def perform(self, f, key, value):
        if f == "watch":
            return self.watch(value)
        if f in ("get", "range"):
            query = value or {}
            count = len(self.read(key, query | {"limit": None}))
            has_count = self.random.random() < (0.8 if "limit" in query else 0.1)
            return [self.revision, self.read(key, query), count][: 2 + has_count]
        if f in ("put", "write-many"):
            return self.write([(key, value)] if f == "put" else value)
        rows = self.read(key, value or {})
        if self.random.random() < 0.3:
            return self.write([(row[0], None) for row in rows])
        if rows:
            self.write([(row[0], None) for row in rows])
        return [self.revision, rows]

    def write(self, changes):
        is_void = all(v is None and k not in self.rows for k, v in changes)
        if is_void and (self.is_gapless or self.random.random() < 0.5):
            return self.random.choice((False, self.revision or False))
        self.revision += 1 + (self.random.random() < self.gaps)
        for key, value in changes:
            old = self.rows.pop(key, None)
            if value is not None:
                self.rows[key] = [key, value, self.revision]
            if old or value is not None:
                self.log.append([key, value, self.revision, old[1:] if old else False])
        return None if self.random.random() < self.silent else self.revision

    def watch(self, query):
        random, batches, latest = self.random, [], None
        first = query.get("revision", self.revision - random.randrange(3))
        start = len(self.log)
        while start and self.log[start - 1][2] >= first:
            start -= 1
        for key, value, revision, old in self.log[start:]:
            if not covers(None, query, key):
                continue
            if revision != latest and (latest is None or random.random() < 0.5):
                batches += [revision - 1, []] if random.random() < 0.2 else [[]]
            batches[-1].append([key, value, revision, *random.choice(([], [], [old], [bool(old)]))])
            latest = revision
        if random.random() < 0.3:
            batches.append(self.revision)
        return batches[: random.choice((None, None, None, -1))]


class ConditionalStore(Store):
    """The same store, with conditional transactions and leases."""

    KINDS = ("put", "put", "txn", "txn", "txn", "revoke", "revoke", "delete", "range", "watch")

    def request(self):
        random, (f, key, value) = self.random, super().request()
        keys = random.sample(self.keys, random.randint(1, 2))
        rows = [self.rows.get(k, [k, 0, 0]) for k in keys]
        if f == "revoke":
            return f, None, [[k, random.choice((v, v, v + 1))] for k, v, _ in rows]
        if f != "txn":
            return f, key, value
        steps = [random.choice((["put", k, self.value()], ["delete", k])) for k in keys]
        steps.insert(random.randrange(3), ["get", random.choice(self.keys)])
        conditions = [[k, random.choice((made, made, 0, made + 1))] for k, _, made in rows]
        otherwise = [["get", keys[0]]] * random.randrange(2)
        return f, None, {"if": conditions[: random.randrange(3)], "then": steps, "else": otherwise}

    def perform(self, f, key, value):
        if f == "revoke":
            return self.write([(k, None) for k, v in value if self.rows.get(k, [])[:2] == [k, v]])
        if f != "txn":
            return super().perform(f, key, value)
        held, results, after = transact(value, self.rows, self.revision + 1)
        if changed := [k for k in self.keys if after.get(k) != self.rows.get(k)]:
            before = dict(self.rows)
            self.write([(k, after[k][1] if k in after else None) for k in changed])
            _, results, _ = transact(value, before, self.revision)
        return [self.revision, held, results]


def transact(request, rows, revision):
    """Return whether a transaction's conditions hold, its results, and the rows after it."""
    rows, results = dict(rows), []
    held = all(rows.get(key, [0, 0, 0])[2] == wanted for key, wanted in request["if"])
    for name, key, *value in request["then" if held else "else"]:
        if name == "put":
            rows[key] = [key, *value, revision]
            results.append(None)
        elif name == "get":
            results.append([rows[key]] if key in rows else [])
        else:
            results.append(int(rows.pop(key, None) is not None))
    return held, results, rows


class PlainStore(Store):
    """The same store, with the operations and the results of `range-kv`."""

    KINDS = ("put", "put", "put", "delete", "delete-range", "get", "range", "range")
    LIMITED = 0.2

    def request(self):
        f, key, value = super().request()
        if f == "range":
            value.pop("revision", None)
        return f, key, value

    def perform(self, f, key, value):
        rows = [] if f == "put" else self.read(key, value or {})
        if f not in ("get", "range"):
            super().perform(f, key, value)
        results = {"range": [row[:2] for row in rows], "get": rows[0][1] if rows else None}
        return results.get(f, bool(rows) if f == "delete" else None)


def history_of(store, *, operations, clients, unknown=0.0):
    """Return a correct history. Operations with unknown outcome take effect early, late or never."""
    random, done, flying, late, ranks = store.random, [], {}, [], count()
    while flying or len(done) < operations:
        client = random.randrange(clients)
        if late and random.random() < 0.2:
            store.perform(*late.pop())
        if client not in flying:
            if len(done) < operations:
                flying[client] = [len(done), store.request(), next(ranks)]
                done.append(None)
            continue
        index, (f, key, value), call, *result = flying[client]
        is_lost = random.random() < unknown / 2
        if not result and not is_lost:
            flying[client].append(store.perform(f, key, value))
            continue
        if not result and random.random() < 0.5:
            late.append((f, key, value))
        del flying[client]
        end, output = (None, None) if is_lost else (next(ranks), deepcopy(result[0]))
        done[index] = Operation(
            index=index, process=index if is_lost else client + operations, f=f, key=key,
            value=value, output=output, outcome=Outcome.UNKNOWN if is_lost else Outcome.OK,
            call=call, return_=end, call_time=call, return_time=end,
        )  # fmt: skip
    return done


def with_wrong_result(history, random):
    """Change one result a little, or make one operation fail or start late. It may stay valid."""
    victim = random.choice(history)
    choice = random.random()
    if victim.f == "txn" and choice < 0.8:
        conditions = [[key, random.randrange(4)] for key, _ in victim.value["if"]]
        changed = replace(victim, value=victim.value | {"if": conditions})
    elif victim.outcome is Outcome.OK and choice < 0.8:
        others = [o.output for o in history if o.f == victim.f and o.outcome is Outcome.OK]
        if victim.f == "write-many":  # only a write of nothing but deletes may return false
            others = [output for output in others if output is not False] or others
        output = random.choice(others) if choice < 0.15 else _altered(victim, random)
        changed = replace(victim, output=output)
    elif choice < 0.9:
        changed = replace(
            victim, outcome=Outcome.FAILED, output=None, return_=victim.return_ or 1000
        )
    else:
        changed = replace(victim, call=1000, return_=victim.return_ and 1001)
    return [changed if o is victim else o for o in history]


def _altered(operation, random):
    output, step = deepcopy(operation.output), random.choice((-1, 1))
    if not isinstance(output, list):
        return max(1, output + step) if type(output) is int else output
    if operation.f == "watch":
        lists = [output, *(batch for batch in output if isinstance(batch, list))]
    elif output and isinstance(output[0], int):
        if output[2:] and random.random() < 0.6:
            return [*output[:2], max(0, output[2] + step)]
        if random.random() < 0.3:
            return [max(1, output[0] + step), *output[1:]]
        lists = [output[1]]
    else:
        lists = [output]
    if items := random.choice(lists):
        _alter_one(items, random, are_batches=items is output and operation.f == "watch")
    return output


def _alter_one(items, random, *, are_batches):
    place, how, step = random.randrange(len(items)), random.randrange(8), random.choice((-1, 1))
    item = items[place]
    if how < 4:
        del items[place]
    elif how == 4:
        items.insert(random.randrange(len(items)), items.pop(place) if step > 0 else item)
    elif isinstance(item, int):
        items[place] = max(0, item + step)
    elif are_batches:
        items[place : place + 1] = [item[:1], item[1:]]
    elif how == 5 and len(item) == 4:
        item[3] = not item[3]
    elif how == 6 and len(item) > 2:
        item[2] = max(1, item[2] + step)
    else:
        item[1] = random.randrange(2)
