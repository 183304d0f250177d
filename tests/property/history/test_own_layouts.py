"""How a history is laid out, and how coarse its clock is, must not decide its verdict."""

import json
import math
from random import Random

import pytest

import gong
from gong.checker.formal import check

pytestmark = pytest.mark.slow

KV = gong.find_model("kv")


def simulated(random, count=14):
    """Return a correct history of three sequential clients. Times are in milliseconds."""
    spans, free = [], [100.0] * 3
    for _ in range(count):
        client = random.randrange(3)
        start = free[client] + random.expovariate(2)
        free[client] = end = start + random.expovariate(random.choice([0.7, 4]))
        spans.append((random.uniform(start, end), client, start, end))
    state, operations = {}, []
    for number, (_, client, start, end) in enumerate(sorted(spans), start=1):
        key, is_put = random.choice("xy"), random.random() < 0.5
        if is_put:
            state[key] = number
        operations.append({
            "process": client, "f": "put" if is_put else "get", "key": key,
            "value": number if is_put else None, "output": None if is_put else state.get(key),
            "call": start, "return": end,
        })  # fmt: skip
    random.shuffle(operations)
    return operations


def loaded(path, records, **reading):
    path.write_text("".join(f"{json.dumps(record)}\n" for record in records))
    return gong.load(path, **reading)


class Store:
    def __init__(self):
        self.items = {}

    def put(self, key, value):
        self.items[key] = value

    def get(self, key, default=None):
        return self.items.get(key, default)


def disguised(operations, random):
    """Rename, nest and reorder the fields. Return the records, and the path of each field."""
    names = ["alpha", "beta", "gamma", "delta", "epsilon", "zeta", "eta"]
    random.shuffle(names)
    paths = {
        field: [*random.choice([(), ("outer",), ("other",)]), name]
        for field, name in zip(operations[0], names, strict=True)
    }
    records = []
    for operation in random.sample(operations, len(operations)):
        records.append(record := {})
        for field in random.sample(list(paths), len(paths)):
            *outer, name = paths[field]
            (record.setdefault(outer[0], {}) if outer else record)[name] = operation[field]
    return records, paths


def test_no_layout_changes_the_verdict_if_a_declaration_undoes_it(tmp_path):
    path, seen = tmp_path / "h.jsonl", set()
    for seed in range(60):
        random = Random(seed)
        operations = simulated(random)
        for read in [one for one in operations if one["f"] == "get"][: seed % 2]:
            written = [o["value"] for o in operations if o["key"] == read["key"]]
            read["output"] = random.choice(written)
        expected = check(loaded(path, operations), KV).kind
        seen.add(expected)
        records, paths = disguised(operations, random)

        def read(file, paths=paths):
            for line, record in gong.records(file):
                found = {f: record[p[0]][p[1]] if p[1:] else record[p[0]] for f, p in paths.items()}
                yield found | {"line": line}

        rules = {field: ".".join(steps) for field, steps in paths.items()}
        pairs = [{**o, "key": None, "value": [o["key"], o["value"]]} for o in operations]
        kinds = [
            check(loaded(path, records, reader=read), KV).kind,
            check(loaded(path, records, fields=rules), KV).kind,
            check(loaded(path, pairs, keyed=True), KV).kind,
            check(loaded(path, pairs), gong.model_of(Store)).kind,
        ]
        assert kinds == [expected] * 4, seed
    assert len(seen) == 2


def without_times(operation):
    return {name: operation[name] for name in operation if name not in ("call", "return")}


def coarse_histories(path, operations, coarse):
    """Yield the history as a start and an end, and as a duration with either."""
    timed = [
        (without_times(o), coarse(o["call"]), coarse(o["return"]), coarse(o["return"] - o["call"]))
        for o in operations
    ]
    yield loaded(path, [o | {"call_ms": start, "return_ms": end} for o, start, end, _ in timed])
    sums = [o | {"began": start, "took": took} for o, start, _, took in timed]
    yield loaded(path, sums, fields={"call_ms": "began", "duration_ms": "took"})
    # These two are the recipes of the manual.
    yield loaded(path, [o | {"call_ms": at, "return_ms": at + d + 1} for o, at, _, d in timed])
    yield loaded(path, [o | {"call_ms": at - d - 1, "return_ms": at} for o, _, at, d in timed])


@pytest.mark.parametrize("coarse", [math.floor, round])
def test_coarse_times_never_convict_a_correct_history(tmp_path, coarse):
    convicted_by_sums = 0
    for seed in range(80):
        operations = simulated(Random(seed))
        for history in coarse_histories(tmp_path / "h.jsonl", operations, coarse):
            assert check(history, KV), seed
            assert not any("in flight at once" in one for one in gong.checker.lint(history, KV))
            for consistency in ("sequential", "mdl", "causal"):
                verdict = check(history, KV, consistency=consistency)
                assert not isinstance(verdict, gong.NotLinearizable), (seed, consistency)
        plain_sums = [
            o | {"call": coarse(o["call"]), "return": coarse(o["call"]) + coarse(took)}
            for o in operations
            for took in [o["return"] - o["call"]]
        ]
        convicted_by_sums += not check(loaded(tmp_path / "h.jsonl", plain_sums), KV)
    assert convicted_by_sums or coarse is round


def test_coarse_times_never_convict_the_sessions_of_correct_transactions(tmp_path):
    model = gong.find_model("txn-rw-register")
    for seed in range(40):
        transactions = []
        for o in simulated(Random(seed)):
            steps = [["w", o["key"], o["value"]] if o["value"] else ["r", o["key"], o["output"]]]
            transactions.append(o | {"f": "txn", "key": None, "value": steps, "output": steps})
        for history in coarse_histories(tmp_path / "h.jsonl", transactions, math.floor):
            for level in ("strong-session-serializable", "strict-serializable"):
                verdict = check(history, model, consistency=level)
                assert not isinstance(verdict, gong.checker.Invalid), (seed, level)


@pytest.mark.parametrize(
    ("call", "end", "output", "kind"),
    [(20, 22, 2, "linearizable"), (20, 22, 1, "not_linearizable"), (20, 20, 2, "undecided")],
)
def test_equal_calls_are_ordered_by_their_returns_if_those_differ(
    tmp_path, call, end, output, kind
):
    records = [
        {"process": 1, "f": "get", "output": output, "call": call, "return": end},
        {"process": 1, "f": "put", "value": 2, "call": 20, "return": 20},
        {"process": 1, "f": "put", "value": 1, "call": 10, "return": 12},
    ]
    verdict = check(loaded(tmp_path / "h.jsonl", records), KV, consistency="sequential")
    assert verdict.kind.name.lower() == kind
