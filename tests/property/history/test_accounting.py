"""Nothing in a file is dropped or merged in silence, in any format, nor by `gong.records`.

Each test changes a file, and requires another history, a refusal, or a new message of the reader.
"""

import json
from io import BytesIO
from random import Random

import pytest

import gong
from gong.history import HistoryError
from gong.history.formats import FORMAT_NAMES, cbor_codec
from gong.history.formats.own_records import records_in
from tests.support.history.file_encodings import (
    KV_NAMES,
    columns,
    edn,
    lines,
    porcupine,
    table,
)

LOOK_ALIKES = (
    ("3.1", "3.10", "3.100", "4.2", "4.20"),
    ("1000", "1e3", "10e2", "7", "0.1", "0.10000000000000001"),
    ("7", "07", "007", "a7", "A7"),
    ("9007199254740992", "9007199254740993", "18446744073709551617"),
    ("blue", "Blue", "green", "grün"),
)
"""Different texts, of which a careless reader would merge some."""

INTEGERS = ("1", "10", "11", "101", "9007199254740992", "9007199254740993")


def random_operations(random, values):
    """Return writes and reads that follow each other, and begin with a write."""
    operations = []
    for number in range(random.randint(3, 6)):
        f = "write" if number == 0 else random.choice(("write", "read"))
        value, output = random.choice(values), None
        if f == "read":
            value, output = None, value
        operations.append({
            "process": random.randint(1, 3), "f": f, "key": "x", "value": value,
            "call": 100 * number + 10, "return": 100 * number + 50, "output": output,
        })  # fmt: skip
    return operations


def events(operations):
    for o in operations:
        shared = {name: o[name] for name in ("process", "f", "key")}
        yield {"type": "invoke", **shared, "time": o["call"], "value": o["value"]}
        yield {"type": "ok", **shared, "time": o["return"], "value": o["value"] or o["output"]}


def micro(o):
    return o["f"][0], o["value"] or o["output"]


def limo(o):
    if o["f"] == "write":
        return f"[{o['process']}] call enq({o['value']})\n[{o['process']}] return\n"
    return f"[{o['process']}] call deq\n[{o['process']}] return {o['output']}\n"


def in_two(first, second):
    """Return a writer that puts the last operation into a member of its own."""
    return lambda ops: json.dumps({**first(ops[:-1]), **second(ops[-1:])})


WRITERS = {
    "gong": lambda ops: lines([{"history": 1}, *events(ops)]),
    "operations": lines,
    "cbor": lambda ops: cbor_codec.CBOR_MAGIC + b"".join(map(cbor_codec.encode, ops)),
    "json": json.dumps,
    "json in an object": lambda ops: json.dumps({"seed": 7, "operations": ops}, indent=1),
    "json without newlines": lambda ops: "".join(map(json.dumps, ops)),
    "json with final reads": in_two(lambda ops: {"ops": ops}, lambda ops: {"final": ops}),
    "json with one final read": in_two(lambda ops: {"ops": ops}, lambda ops: {"last": ops[0]}),
    "json with lists of lists": in_two(lambda ops: {"ops": ops}, lambda ops: {"more": [ops]}),
    "json by client": in_two(lambda ops: {"a": {"ops": ops}}, lambda ops: {"b": {"ops": ops}}),
    "json with a name twice": lambda ops: (
        f'{{"ops": {json.dumps(ops[:-1])}, "ops": {json.dumps(ops[-1:])}}}'
    ),
    "porcupine": lambda ops: json.dumps([porcupine(o) for o in ops]),
    "csv": lambda ops: table(ops, ","),
    "csv of events": lambda ops: table([*events(ops)], "\t"),
    "csv that was joined": lambda ops: table(ops[:1], ",") + table(ops[1:], ","),
    "csv with a late header": lambda ops: (
        table(ops[:1], ",").partition("\n")[2] + table(ops[1:], ",")
    ),
    "jepsen-edn": lambda ops: "".join(edn(e, e["f"]) for e in events(ops)),
    "jepsen-edn in one line": lambda ops: "".join(edn(e, e["f"])[:-1] for e in events(ops)),
    "jepsen-edn as a vector": lambda ops: f"[{''.join(edn(e, e['f']) for e in events(ops))}]",
    "kv-edn-lines": lambda ops: "".join(edn(e, KV_NAMES[e["f"]], key="x") for e in events(ops)),
    "jepsen-log": lambda ops: "".join(f"INFO  jepsen.util - {columns(e)}" for e in events(ops)),
    "limo-hist": lambda ops: "# @object atomic-queue\n" + "".join(map(limo, ops)),
    "plume": lambda ops: "".join(
        "{}(1,{},{},{})\n".format(*micro(o), o["process"], o["call"]) for o in ops
    ),
    "awdit": lambda ops: "---\n".join("{} 1 {}\n".format(*micro(o)) for o in ops),
}

WITHOUT_RECORDS = ("jepsen-log", "limo-hist", "plume", "awdit")


def written(name, operations):
    data = WRITERS[name](operations)
    return data if isinstance(data, bytes) else data.encode()


def loaded(data):
    """Return the operations of a file and the reader's messages, or None if it is refused."""
    try:
        history = gong.load(BytesIO(data))
    except HistoryError:
        return None
    found = [(o.process, o.f, o.key, o.value, o.output, o.outcome) for o in history.operations]
    return found, list(history.warnings)


def recorded(data):
    """Like `loaded`, for `gong.records`."""
    messages = []
    try:
        return [record for _, record in records_in(BytesIO(data), messages)], messages
    except HistoryError:
        return None


CASES = [
    *(pytest.param(name, loaded, id=name) for name in WRITERS),
    *(pytest.param(n, recorded, id=f"records of {n}") for n in WRITERS if n not in WITHOUT_RECORDS),
]

MAY_BE_REFUSED = ("json with ", "json by", "csv with")
BRACED = ("gong", "operations", "json", "porcupine", "jepsen-edn", "kv-edn-lines")


def values_for(name, random):
    return INTEGERS if name in ("plume", "awdit") else random.choice(LOOK_ALIKES)


def test_every_format_has_a_writer():
    assert set(FORMAT_NAMES) <= set(WRITERS)


@pytest.mark.medium
@pytest.mark.parametrize(("name", "read"), CASES)
def test_a_change_to_any_operation_changes_the_history_or_is_reported(name, read):
    compared = 0
    for seed in range(12):
        random = Random(seed)
        values = values_for(name, random)
        operations = random_operations(random, values)
        if (before := read(written(name, operations))) is None:
            continue
        for at, operation in enumerate(operations):
            part = "value" if operation["f"] == "write" else "output"
            # A text that the file does not have could be another spelling of the only number.
            present = {o["value"] or o["output"] for o in operations if o is not operation}
            others = sorted(present - {operation[part]}) if operation[part] in present else []
            changes = [[operation | {part: other}] for other in others]
            for new in (*changes, [operation | {part: "55"}], []):
                after = read(written(name, [*operations[:at], *new, *operations[at + 1 :]]))
                assert after != before, (seed, at, new)
                compared += 1
    assert compared or name.startswith(MAY_BE_REFUSED)


@pytest.mark.medium
@pytest.mark.parametrize(("name", "read"), CASES)
def test_a_file_that_is_cut_anywhere_invents_nothing_in_silence(name, read):
    for seed in range(6):
        random = Random(seed)
        operations = random_operations(random, INTEGERS)
        whole = written(name, operations)
        for end in random.sample(range(len(whole) * 2 // 3, len(whole)), 6):
            if (cut := read(whole[:end])) is None or cut[1]:
                continue
            # A file that ends between two records is a shorter history.
            shorter = [read(written(name, operations[:n])) for n in range(2, len(operations) + 1)]
            assert any(each and each[0][: len(cut[0]) - 1] == cut[0][:-1] for each in shorter)
            is_between = name == "cbor" or whole[end - 1] in b'\n})"- ' or whole[end] in b"\n"
            assert is_between or name == "jepsen-log", (seed, whole[:end])


@pytest.mark.medium
@pytest.mark.parametrize(("name", "read"), [c for c in CASES if c.values[0].startswith(BRACED)])
def test_damage_in_the_middle_is_not_taken_for_a_torn_end(name, read):
    for seed in range(10):
        random = Random(seed)
        whole = written(name, random_operations(random, INTEGERS))
        closings = [at for at, byte in enumerate(whole) if byte == ord("}")]
        at = random.choice(closings[:2])
        assert read(whole[:at] + random.choice((b"", b")", b'"}')) + whole[at + 1 :]) is None, seed
