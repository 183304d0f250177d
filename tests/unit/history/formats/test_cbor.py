"""Histories of any values: what comes back from a CBOR file, and what is refused quickly."""

import time
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime
from decimal import Decimal
from enum import Enum
from io import BytesIO
from itertools import product
from pathlib import Path
from typing import Any
from uuid import UUID

import cbor2
import pytest

from gong.checker import OperationError, check, find_model
from gong.checker.values import token
from gong.history import HistoryError, Operation, Recorder, load
from gong.history.files.opening import CBOR_MAGIC
from tests.support.strategies import timeline
from tests.support.time_limits import SLACK_S

REGISTER = find_model("register")

INVOKE = {"time": 1, "type": "invoke", "process": 0, "f": "write", "value": 1}
OK = {"time": 2, "type": "ok", "process": 0, "f": "write"}


@dataclass
class Point:
    x: object
    y: object = None


class Colour(Enum):
    RED = 1
    BLUE = 2


VALUES: list[Any] = [
    b"a",
    "a",
    1,
    1.0,
    True,
    0,
    False,
    2**70,
    2**70 + 1,
    ("x", 2.5, 3),
    {1, 2},
    {b"x"},
    Point(1, ["p"]),
    Point(True, ["p"]),
    Colour.RED,
    Colour.BLUE,
    {1: 2},
    {"1": 2},
    {(1, 2): b"3"},
    Decimal("1.5"),
    datetime(1, 2, 3, tzinfo=UTC),
    UUID(int=1),
]


def written_and_read(path: Path, written: object, read: object) -> list[Operation]:
    """A register that was asked for one thing and answered with another."""
    with Recorder(path) as recorder:
        client = recorder.client()
        for value in ("before", written):
            with client.operation("write", value) as operation:
                operation.ok()
        with client.operation("read") as operation:
            operation.ok(read)
    history = load(path)
    assert history.format == "cbor"
    assert not history.warnings
    return list(history.operations)


def is_kept(history: list[Operation]) -> bool:
    """Whether the verdict is yes; where a client may have made one value of another, there is none."""
    with suppress(OperationError):
        return bool(check(history, REGISTER))
    return False


@pytest.mark.medium
def test_distinct_values_stay_distinct_after_a_round_trip(tmp_path: Path) -> None:
    path = tmp_path / "h.cbor"
    with Recorder(path) as recorder:
        for value in VALUES:
            recorder.ok(recorder.invoke(0, "write", value), value)
    found = [operation.value for operation in load(path).operations]
    tokens = [token(value) for value in found]
    assert len(set(tokens)) == len(VALUES)
    for (one, written), (other, read) in product(enumerate(found[:7]), enumerate(found[:7])):
        history = timeline(
            ("write", "before", None, 0, 1),
            ("write", written, None, 2, 3),
            ("read", None, read, 4, 5),
        )
        assert is_kept(history) is (one == other), (written, read)


def test_a_tuple_is_a_list_and_an_object_keeps_its_parts(tmp_path: Path) -> None:
    assert check(written_and_read(tmp_path / "1.cbor", (1, (2,)), [1, [2]]), REGISTER)
    point = written_and_read(tmp_path / "2.cbor", Point(1, ["p"]), None)[1].value
    assert (point.x, point.y, repr(point)) == (1, ["p"], 'Point(x=1, y=["p"])')
    with pytest.raises(AttributeError, match="Point has no attribute z"):
        point.z  # noqa: B018


def test_a_value_is_copied_and_an_unsupported_value_consumes_nothing(tmp_path: Path) -> None:
    path = tmp_path / "h.cbor"
    ring: list[object] = []
    ring.append(ring)
    with Recorder(path) as recorder:
        items = [b"a"]
        recorder.invoke(0, "write", items)
        items.append(b"b")
        for value in (object(), float("nan"), -0.0, ring, 1 << 5000, Decimal("1E+9999"), "\ud800"):
            with pytest.raises((ValueError, TypeError)):
                recorder.invoke(1, "write", value)
    (operation,) = load(path).operations
    assert operation.value == [b"a"]


def test_keys_are_of_any_kind(tmp_path: Path) -> None:
    path = tmp_path / "h.cbor"
    keys = [b"a", "a", ("a", 1)]
    with Recorder(path) as recorder:
        for key in keys:
            recorder.ok(recorder.invoke(0, "put", 1, key=key))
            recorder.ok(recorder.invoke(0, "get", key=key), 1)
    history = load(path)
    assert [operation.key for operation in history.operations[::2]] == keys
    assert check(history, find_model("kv")).statistics.partitions == 3


def sequence(*items: object) -> bytes:
    return b"".join(map(cbor2.dumps, items))


def read(data: bytes) -> Any:  # noqa: ANN401
    return load(BytesIO(data), format="cbor")


def test_a_torn_last_item_is_dropped_with_a_warning() -> None:
    whole = sequence(INVOKE, OK)
    for cut in range(1, len(cbor2.dumps(OK))):
        history = read(whole[:-cut])
        assert history.warnings == [
            "item 2 is torn (its writer stopped partway through it) and was dropped"
        ]
        assert len(history.operations) == 1
    history = read(whole + bytes(100))
    assert "the last 100 bytes are zeros" in history.warnings[0]


def test_a_wrong_length_in_the_middle_does_not_swallow_the_rest() -> None:
    with pytest.raises(HistoryError, match=r"the file is damaged: .* contains more events"):
        read(sequence(INVOKE) + b"\xa1\x61a\x5b\0\0\0\0\xff\xff\xff\xff" + sequence(OK, INVOKE, OK))


def with_value(value: bytes) -> bytes:
    """An event whose value is these bytes."""
    return sequence(INVOKE).replace(b"\x65value\x01", b"\x65value" + value)


def bomb() -> bytes:
    """Lists of two references to the list before: a few bytes that would be 2**60 items."""
    value = b"\x80"
    for number in range(60):
        value = b"\x82\xd8\x1c" + value + b"\xd8\x1d" + cbor2.dumps(number)
    return value


HOSTILE = {
    "deep": (with_value(b"\x81" * 100_000 + b"\x80"), "nesting depth"),
    "deep tags": (with_value(b"\xc1" * 100_000 + b"\x80"), "nesting depth"),
    "contains itself": (with_value(b"\xd8\x1c\x81\xd8\x1d\x00"), "has the tag 2[89]"),
    "references": (with_value(bomb()), "has the tag 2[89]"),
    "unknown tag": (with_value(b"\xd9\x03\xe8\x01"), "has the tag 1000"),
    "pattern": (with_value(cbor2.dumps(cbor2.CBORTag(35, "(a+)+$"))), "the tag 35"),
    "exponent": (with_value(b"\xc4\x82\x1a\x7f\xff\xff\xff\x01"), "a number that a history cannot"),
    "binary exponent": (with_value(b"\xc5\x82\x1a\x7f\xff\xff\xff\x01"), "the tag 5"),
    "long number": (with_value(cbor2.dumps(1 << 8_000_000)), "the number has 8000008 bits"),
    "not a number": (with_value(cbor2.dumps(float("nan"))), "nan is a number that a history"),
    "one and true": (
        with_value(b"\xd9\x01\x02\x82\x01\xf5"),
        "two elements that Python treats as equal",
    ),
    "two names": (with_value(b"\xa2\x01\x02\xf5\x03"), "Duplicate map key"),
    "no UTF-8": (with_value(b"\x61\xff"), "expected CBOR"),
    "break": (b"\xff", "begins with the byte 0xff"),
    "no map": (
        sequence([1]),
        "expected a map with the fields of an event, but the item begins with the byte 0x81",
    ),
    "numbered fields": (sequence({1: 2}), "expected a map"),
    "no event": (sequence({"a": 2}), "no `type`"),
    "long text": (with_value(cbor2.dumps(cbor2.CBORTag(0, "1" * 100_000))), "expected CBOR"),
    "JSON": (b'{"type": "invoke"}\n' * 3, r"begins with the byte 0x7b \('\{'\)"),
}


@pytest.mark.parametrize("name", HOSTILE)
def test_hostile_data_is_rejected_quickly_with_a_short_error(name: str) -> None:
    data, words = HOSTILE[name]
    started = time.process_time()
    with pytest.raises(HistoryError, match=words) as caught:
        read(data)
    assert time.process_time() - started < SLACK_S
    assert len(str(caught.value)) < 500


@pytest.mark.medium
def test_a_corrupt_byte_at_any_position_does_not_crash_the_reader() -> None:
    """A reader says so, or reads something else; it does not break."""
    whole = CBOR_MAGIC + sequence({"history": 1}, {**INVOKE, "value": [b"a", 1.5, {"b": 2}]}, OK)
    for place, byte in product(range(len(whole)), (0, 0x1F, 0x5B, 0x9F, 0xD8, 0xFF)):
        try:
            read(whole[:place] + bytes([byte]) + whole[place + 1 :])
        except HistoryError:
            continue


def test_cbor_is_detected_by_extension_or_first_bytes(tmp_path: Path) -> None:
    path = tmp_path / "h.cbor"
    path.write_bytes(sequence(INVOKE, OK))
    assert load(path).format == "cbor"
    marked = tmp_path / "unnamed"
    marked.write_bytes(CBOR_MAGIC + sequence({"history": 1}, INVOKE, OK))
    assert load(marked).format == "cbor"
    assert len(load(marked).operations) == 1


def test_cbor_under_another_name_is_recognised_for_what_it_is(tmp_path: Path) -> None:
    path = tmp_path / "h.jsonl"
    path.write_bytes(sequence(INVOKE, OK))
    with pytest.raises(HistoryError, match=r"give CBOR a name that ends"):
        load(path)


def test_finished_operations_may_be_cbor_too() -> None:
    one = {"process": 0, "f": "write", "value": b"a", "call": 10, "return": 20}
    two = {"process": 1, "f": "read", "output": b"a", "call": 30, "return": 40}
    assert check(read(sequence(two, one)), REGISTER)


def test_a_value_that_only_the_encoder_refuses_names_its_call(tmp_path):
    naive = datetime(2020, 1, 1, tzinfo=UTC).replace(tzinfo=None)
    with (
        Recorder(tmp_path / "h.cbor") as recorder,
        pytest.raises(ValueError, match="write of process 3: CBOR cannot hold"),
    ):
        recorder.invoke(3, "write", value=naive)
