"""The fast ways of reading and sorting agree with the plain ones."""

import json
from io import BytesIO
from random import Random

import pytest
from msgspec.structs import replace

from gong.history import HistoryError, load
from gong.history.files.columnar import IS_NATIVE, in_call_order
from gong.history.formats import cbor, cbor_codec, jepsen_edn
from gong.history.schema.rules import getter, value_at
from tests.support.history.file_encodings import lines

needs_native = pytest.mark.skipif(not IS_NATIVE, reason="no native readers in this build")

PLAIN = (None, 1, 2, "7", 'a"b', True, [], [3], ["0"], [1, "x"], [["r", 1, [2]], ["r", 2, None]])
RICH = (1.0, 0.5, b"a", {1}, {1: 2}, {"a": 1}, 2**70)


def random_operations(random, values, count=6):
    return [
        {
            "process": number, "f": "swap", "value": random.choice(values),
            "output": random.choice(values), "call": (call := random.randrange(20)),
            "return": random.choice((None, call + 1, call + 5)),
        }
        for number in range(count)
    ]  # fmt: skip


@needs_native
def test_columns_are_sorted_as_their_operations_are():
    for seed in range(30):
        history = load(BytesIO(lines(random_operations(Random(seed), PLAIN)).encode()))
        operations, columns = in_call_order(history.operations, history.columns, iter, bool)
        expected = sorted(history.operations, key=lambda o: o.call)
        assert [operations[at] for at in range(6)] == list(operations) == expected
        renumbered = [replace(o, index=at) for at, o in enumerate(expected)]
        assert list(columns.operations(0, 6)) == renumbered, seed


@pytest.mark.medium
def test_cbor_means_the_same_through_json():
    def read(data, **how):
        try:
            history = cbor.read(BytesIO(data), **how)
        except HistoryError as why:
            return str(why)
        return repr(list(history.operations)), history.header, list(history.warnings)

    for seed in range(100):
        random = Random(seed)
        records = random_operations(random, (*PLAIN, *random.sample(RICH, seed % 2)), count=3)
        data = b"".join(map(cbor_codec.encode, [{"history": 1}, *records]))
        data = data[: len(data) - random.choice((0, 0, 3))]
        assert read(data) == read(data, through=iter), seed


def test_a_compiled_path_finds_what_a_walk_finds():
    members = (None, 5, [6], {"b": None}, {"b": {"c": 7}}, {"b.c": 8}, json.dumps({"b": 9}))
    records = [{"a": member, **more} for member in members for more in ({}, {"a.b": 1})]
    for path in ("a", "z", "*", "a.b", "a.0", "a.b.c", "a.*", "*.b", "z.b"):
        assert [*map(getter(path), records)] == [value_at(record, path) for record in records]


@needs_native
@pytest.mark.parametrize(("keys", "result"), [("xx", '["x" 1]'), ("xy", "nil")])
def test_the_edn_of_puts_is_read_natively(keys, result):
    puts = [
        {"process": 1, "f": "put", "key": key, "value": at, "call": 2 * at, "return": 2 * at + 1}
        for at, key in enumerate(keys)
    ]
    read = {"process": 1, "f": "get", "key": keys[1], "output": 1, "call": 8, "return": 9}
    file = BytesIO()
    jepsen_edn.write(file, load(BytesIO(lines([*puts, read]).encode())).operations)
    assert f":value {result.replace('x', keys[1])}, :time 3" in file.getvalue().decode()
    history = jepsen_edn.read(BytesIO(file.getvalue()), keyed=True)
    assert history.columns is not None
    assert [(o.key, o.value) for o in history.operations][:2] == [(keys[0], 0), (keys[1], 1)]
