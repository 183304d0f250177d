"""Nothing in a file is dropped or merged in silence, in any format, nor by `gong.records`.

Each test changes a file, and requires another history, a refusal, or a new message of the reader.
"""

import json
from io import BytesIO
from random import Random

import pytest

import gong
from gong.checker import CheckerError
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
    *(pytest.param(n, recorded, id=f"records of {n}") for n in WRITERS),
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


def correct_operations(name):
    """Return a valid history whose last records are a write that was read, and the read of a prefix."""
    rows = [("write", "1", 10, 20), ("read", "1", 30, 40), ("write", "12", 50, 60)]
    rows += [("read", "12", 70, 80), ("write", "123", 90, 100), ("read", "123", 110, 120)]
    if name in OF_FINISHED:  # the read has returned first, so it has the earlier line
        rows[-2:] = [("read", "123", 95, 98), ("write", "123", 90, 100)]
    return [
        {"process": 1 + (f == "read"), "f": f, "key": "x", "call": call, "return": return_,
         "output": value if f == "read" else None, "value": value if f == "write" else None}
        for f, value, call, return_ in rows
    ]  # fmt: skip


OF_FINISHED = ("operations", "cbor", "json", "porcupine", "csv", "plume", "awdit")
MODELS = {"limo-hist": "fifo-queue", "plume": "txn-rw-register", "awdit": "txn-rw-register"}


def outcome_of(data, name):
    model = MODELS.get(name, "kv")
    level = "serializable" if model == "txn-rw-register" else None
    try:
        return gong.check(gong.load(BytesIO(data)), model, consistency=level, shrink=False).outcome
    except HistoryError, CheckerError:
        return "refused"


@pytest.mark.medium
@pytest.mark.parametrize("name", [*FORMAT_NAMES, "csv of events"])
def test_a_torn_last_record_never_convicts_a_correct_history(name):
    operations = correct_operations(name)
    whole, shorter = written(name, operations), written(name, operations[:-1])
    assert outcome_of(whole, name) == "passed"
    # A file that ends between two records shows no sign of the cut.
    for end in range(max(len(shorter) + 5, len(whole) - 25), len(whole)):
        assert outcome_of(whole[:end], name) != "failed", whole[:end]


@pytest.mark.parametrize("name", ["csv", "csv of events", "jepsen-log", "gong"])
def test_a_violation_before_a_record_that_may_be_torn_remains(name):
    operations = correct_operations("gong")
    operations[3]["output"] = "1"
    operations.append(operations[1] | {"call": 130, "return": 140, "output": "123"})
    assert outcome_of(written(name, operations)[: -1 if name == "csv" else -2], name) == "failed"


@pytest.mark.parametrize("name", ["jepsen-edn", "kv-edn-lines", "jepsen-log"])
@pytest.mark.parametrize("read", [loaded, recorded])
@pytest.mark.parametrize("word", ["a", ":a", "1/3"])
def test_a_string_is_not_merged_with_a_word_of_edn(name, read, word):
    operations = [o | {"value": word} for o in correct_operations("gong")[:4:2]]
    text = written(name, operations)
    assert read(text)
    assert read(text.replace(f'"{word}"'.encode(), word.encode()))
    assert read(text.replace(f'"{word}"'.encode(), word.encode(), 2)) is None


def test_a_symbol_outside_the_operations_may_equal_a_string():
    text = written("jepsen-edn", [correct_operations("gong")[0] | {"value": "a"}])
    fault = b"{:process :nemesis, :type :info, :f :kill, :value [a 1.5]}\n"
    assert loaded(text.replace(b"}", b", :exception {:type a}, :error 0.5}") + fault)


@pytest.mark.medium
@pytest.mark.parametrize(("name", "read"), [c for c in CASES if c.values[0].startswith(BRACED)])
def test_damage_in_the_middle_is_not_taken_for_a_torn_end(name, read):
    for seed in range(10):
        random = Random(seed)
        whole = written(name, random_operations(random, INTEGERS))
        closings = [at for at, byte in enumerate(whole) if byte == ord("}")]
        at = random.choice(closings[:2])
        assert read(whole[:at] + random.choice((b"", b")", b'"}')) + whole[at + 1 :]) is None, seed
