"""Generate the histories of runs with faults and outages, together with their plain records."""

import json
from random import Random
from typing import NamedTuple

MS = 1_000_000


class Row(NamedTuple):
    """One operation. `kind` is "reads" or "writes", and `end` is None without a response."""

    f: str
    key: str
    node: str
    kind: str
    outcome: str
    call: int
    end: int | None


class Generated(NamedTuple):
    rows: list[Row]
    faults: list[tuple[int, int]]
    leaders: list[tuple[int, int, int]]
    """The time, the shard and the replica of each annotation of a leader."""
    load_end: int | None


def generate(path, seed):
    """Write a history in which each fault may stop the reads, the writes or both on some keys."""
    random = Random(seed)
    length, pause = random.randrange(1000, 6000) * MS, random.choice([20, 150, 900]) * MS
    starts = sorted(random.sample(range(100 * MS, length, 100 * MS), random.randrange(4)))
    faults = [(start, start + random.randrange(1, 3000) * MS) for start in starts]
    keys = [f"k{number}" for number in range(4)]
    broken = [
        (start, start + random.randrange(2000) * MS, random.sample(["get", "put", "cas"], 2))
        for start in starts
    ]
    load_end = random.choice([None, length])
    rows = []
    for _ in range(random.randint(1, 4)):
        now = random.randrange(50, 100) * MS
        while now < length:
            f, key, end = random.choice(["get", "put", "cas"]), random.choice(keys), now + 1
            end += random.randrange(30 * MS)
            outcome, kind = "ok", "reads" if f == "get" else "writes"
            if any(a <= now < b and (f in names or key == "k0") for a, b, names in broken):
                outcome, end = random.choice([("fail", end), ("info", end + 300 * MS)])
                end = None if outcome == "info" and random.random() < 0.02 else end
            elif f == "cas" and random.random() < 0.5:
                kind = "reads"
            rows.append(Row(f, key, random.choice(["n1", "n2", "n10"]), kind, outcome, now, end))
            now = (end or now) + 1 + random.randrange(pause)
    if load_end:
        final = length + 2000 * MS
        rows += [
            Row("get", "k0", "n1", "reads", "ok", final + 9 * n, final + 9 * n + 5)
            for n in range(50)
        ]
    times = [1, 2, 3, 4, *sorted(random.sample(range(100 * MS, length), 3))]
    leaders = [(time, random.randrange(2), random.randrange(2)) for time in times]
    generated = Generated(rows, faults, leaders, load_end)
    _write(path, generated, seed)
    return generated


def _write(path, generated, seed):
    events = []
    for process, row in enumerate(generated.rows):
        common = {"process": process, "f": row.f, "key": row.key, "node": row.node}
        value = {"get": None, "put": process, "cas": [0, process]}[row.f]
        events.append({"time": row.call, "type": "invoke", "value": value, **common})
        if row.f == "cas" and row.kind == "reads":
            events.append({"time": row.end, "type": "fail", "error": "mismatch", **common})
        elif row.end is not None:
            events.append({"time": row.end, "type": row.outcome, "value": value, **common})
    notes = [
        (time, "leader", {"replica": 2 * shard + replica, "shard": shard})
        for time, shard, replica in generated.leaders
    ]
    for number, (start, end) in enumerate(generated.faults):
        notes += [
            (start, "pause", {"node": "n1", "starts": number}),
            (end, "resume", {"ends": number}),
        ]
    if generated.load_end:
        notes.append((generated.load_end, "load-ends", None))
    events += [
        {"time": time, "type": "info", "process": "nemesis", "f": f, "value": value}
        for time, f, value in notes
    ]
    events.sort(key=lambda event: event["time"])
    header = {"history": 1, "model": "kv", "system": "gong", "shards": 2, "seed": seed}
    lines = [header, *({"index": number, **event} for number, event in enumerate(events))]
    path.write_text("".join(json.dumps(line) + "\n" for line in lines))
