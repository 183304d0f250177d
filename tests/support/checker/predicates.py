"""Histories with predicate reads: written by hand, small and random, or from a simulated database."""

import json
import random
from collections import deque
from collections.abc import Iterator
from typing import Any

from gong.history import Operation, pair
from gong.history.event import KINDS
from tests.support.checker.brute_force_predicates import Json, matches
from tests.support.checker.transactions import Step, concurrently, interleaved, requested


def history_of(
    steps: list[Step] | Iterator[Step], init: dict[int, int] | None = None
) -> list[Operation]:
    events = [KINDS[kind](process=0, f="init", value=init) for kind in ("invoke", "ok") if init]
    events += (KINDS[kind](process=process, f="txn", value=value) for kind, process, value in steps)
    return pair(enumerate(events, start=1)).operations


def concurrent(*transactions: str, init: dict[int, int] | None = None) -> list[Operation]:
    """Build a history of overlapping transactions, each given as JSON after an optional outcome."""
    calls: list[Step] = []
    returns: list[Step] = []
    for process, text in enumerate(transactions, start=1):
        kind, _, body = text.partition("[")
        micros = json.loads(f"[[{body}]")
        calls.append(("invoke", process, requested(micros)))
        returns.append((kind.strip() or "ok", process, requested(micros) if kind else micros))
    return history_of(calls + returns, init)


def _predicate(rng: random.Random) -> Json:
    low = rng.randrange(3)
    keys = ["range", rng.choice((None, low)), rng.choice((None, low + 1, low + 2))]
    parity = ["mod", 2, rng.randrange(2)]
    compared = [rng.choice(("=", "<", "<=", ">", ">=")), rng.randint(1, 6)]
    return rng.choice((True, keys, parity, parity, compared, ["and", parity, keys]))


def small_history(seed: int, size_max: int = 5) -> list[Operation]:
    """Return a few transactions of a database that is faulty in a way that the seed chooses."""
    rng = random.Random(seed)
    keys, size = range(rng.choice((1, 2, 2, 3, 3, 4))), rng.randint(2, size_max)
    values = iter(rng.sample(range(1, 31), 30) if rng.random() < 0.5 else range(1, 31))
    init = {key: next(values) for key in keys if rng.random() < 0.7} if seed % 2 else {}
    weights = rng.choice(((1, 3, 2, 1), (0, 1, 1, 0), (0, 3, 2, 1), (3, 0, 2, 2), (1, 1, 1, 1)))
    txns: list[list[list[Any]]] = []
    for _ in range(size):
        names = rng.choices(("r", "rp", "w", "delete"), weights, k=rng.choice((1, 2, 2, 3, 3, 4)))
        names = sorted(names, key=lambda f: f[0] != "r") if rng.random() < 0.6 else names
        txns.append(
            [
                [
                    f,
                    _predicate(rng) if f == "rp" else rng.choice(keys),
                    next(values) if f == "w" else None,
                ]
                for f in names
            ]
        )
    for key in keys:  # each further write multiplies the time of the enumeration
        writes = [m for txn in txns for m in txn if m[0] in ("w", "delete") and m[1] == key]
        for micro in rng.sample(writes, len(writes))[3:]:
            micro[:] = "r", key, None
    kinds = rng.choices(("ok", "fail", "info"), (12, 1, 2), k=size)
    took_effect = [k == "ok" or rng.random() < (0.7 if k == "info" else 0.2) for k in kinds]
    stale, skewed, damaged = map(rng.choice, ((0.5, 1, 1), (0, 0, 0.3, 0.7), (0, 0, 0, 0.2)))
    for at, txn in enumerate(txns):
        earlier = [n for n in range(at) if took_effect[n]]
        snapshot = earlier[: rng.randint(0, at)] if rng.random() < stale else earlier
        for position, (f, subject, _) in enumerate(txn):
            if rng.random() < skewed:
                snapshot = [n for n in range(size) if rng.random() < (0.6 if n < at else 0.1)]
            visible = [micro for n in snapshot for micro in txns[n]] + txn[:position]
            state = init | {key: value for g, key, value in visible if g in ("w", "delete")}
            if rng.random() < damaged:
                state[rng.choice(keys)] = rng.choice((None, None, None, rng.randint(1, 6)))
            if f == "r":
                txn[position][2] = state.get(subject)
            elif f == "rp":
                rows = [
                    [key, value] for key, value in state.items() if matches(subject, key, value)
                ]
                if rng.random() < damaged / 4:
                    rows += [[key, value] for key, value in state.items() if value][:1]
                txn[position][2] = rng.sample(rows, len(rows))
    return history_of(interleaved(txns, kinds, rng), init)


class SimulatedTable:
    """A multi-version table at serializable, snapshot or read-committed, with ten clients.

    The clients insert ever new keys, update and delete recent ones, and read ranges of recent keys.
    With `is_whole_table`, they delete all older keys, and their predicates have no range.
    """

    def __init__(self, isolation: str, *, seed: int = 0, is_whole_table: bool = False) -> None:
        self._isolation, self._is_whole_table = isolation, is_whole_table
        self._rng = random.Random(seed)
        self._versions: dict[int, list[tuple[int, int | None]]] = {}
        self._live: dict[int, None] = {}
        self._removed: deque[tuple[int, int]] = deque(maxlen=200)  # more than a snapshot can miss
        self._commits = self._newest = self._written = 0

    def run(self, transactions: int) -> Iterator[Step]:
        tickets = iter(range(transactions))
        return concurrently([self._client(process, tickets) for process in range(10)], self._rng)

    def _request(self) -> list[Any]:
        rng = self._rng
        recent = max(self._newest - rng.randrange(8), 0)
        f = rng.choices(("rp", "r", "insert", "w", "delete"), (4, 1, 3, 1, 1))[0]
        if self._is_whole_table and len(self._live) > 6 and f in ("insert", "delete"):
            return ["delete", next(iter(self._live)), None]
        if f == "rp":
            keys = self._is_whole_table or ["range", recent - 2, recent + 4]
            return [f, rng.choice((keys, ["and", keys, ["mod", 2, rng.randrange(2)]])), None]
        self._written += 1
        if f == "insert":
            self._newest += 1
            return [f, self._newest, self._written]
        return [f, recent, self._written if f == "w" else None]

    def _read(self, f: str, subject: Json, snapshot: int, own: dict[int, int | None]) -> Json:
        def value(key: int) -> int | None:
            stored = (v for at, v in reversed(self._versions.get(key, ())) if at <= snapshot)
            return own[key] if key in own else next(stored, None)

        if f == "r":
            return value(subject)
        if self._is_whole_table:
            keys = sorted({*self._live, *own, *(k for at, k in self._removed if at > snapshot)})
        else:
            keys = list(range(*(subject if subject[0] == "range" else subject[1])[1:]))
        return [[key, value(key)] for key in keys if matches(subject, key, value(key))]

    def _client(self, process: int, tickets: Iterator[int]) -> Iterator[Step | None]:
        for _ in tickets:
            micros = [self._request() for _ in range(self._rng.randint(1, 4))]
            yield "invoke", process, micros
            snapshot, done = self._commits, []
            own: dict[int, int | None] = {}
            for f, subject, value in micros:
                if self._isolation != "serializable":
                    yield None
                snapshot = self._commits if self._isolation == "read-committed" else snapshot
                if f in ("r", "rp"):
                    done.append([f, subject, self._read(f, subject, snapshot, own)])
                else:
                    done.append([f, subject, value])
                    own[subject] = value
            is_lost = self._rng.random() < 0.001
            is_committed = (not is_lost or self._rng.random() < 0.5) and self._commit(own, snapshot)
            yield None
            kind = "info" if is_lost else "ok" if is_committed else "fail"
            yield kind, process, done if kind == "ok" else micros
            process += 10 * is_lost

    def _commit(self, writes: dict[int, int | None], snapshot: int) -> bool:
        if any(self._versions[key][-1][0] > snapshot for key in writes if key in self._versions):
            return False
        self._commits += 1
        for key, value in writes.items():
            self._versions.setdefault(key, []).append((self._commits, value))
            self._live[key] = None
            if value is None:
                del self._live[key]
                self._removed.append((self._commits, key))
        return True
