"""One history, in every format, saved again in every way: the verdict is always the same.

The dumb judge is the table in the test: what was broken stays broken however somebody sent it.
"""

import io
import json
import random
from pathlib import Path
from typing import Any, Final

import pytest
from hypothesis import given, strategies as st

from gong.checker import Budget, CheckerError, VerdictKind, find_model
from gong.checker.formal import check
from gong.history import HistoryError, load
from tests.support.history.file_encodings import FORMATS, WAYS


@pytest.mark.slow
@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("format_name", FORMATS)
def test_the_verdict_does_not_depend_on_how_the_file_was_saved(
    format_name: str, way: str, tmp_path: Path
) -> None:
    model = find_model("fifo-queue" if format_name == "limo-hist" else "kv")
    for seen, verdict in (
        ("green", VerdictKind.LINEARIZABLE),
        ("blue", VerdictKind.NOT_LINEARIZABLE),
    ):
        path = tmp_path / f"{seen}.txt"
        path.write_bytes(WAYS[way](FORMATS[format_name](seen)))
        history = load(path)
        assert len(history.operations) == 3
        assert check(history, model).kind is verdict


VALUES: Final = st.recursive(
    st.none()
    | st.booleans()
    | st.integers(-(2**60), 2**60)
    | st.text(max_size=9)
    | st.floats(-9, 9).filter(lambda number: str(number) != "-0.0"),  # refused by name
    lambda inner: (
        st.lists(inner, max_size=3) | st.dictionaries(st.text(max_size=4), inner, max_size=3)
    ),
    max_leaves=6,
)


@pytest.mark.slow
@given(values=st.lists(VALUES, min_size=1, max_size=4))
def test_any_value_is_the_same_in_every_arrangement_of_json(values: list[Any]) -> None:
    events: list[dict[str, Any]] = []
    for value in values:
        write = {"process": 1, "f": "write", "value": value}
        events += [{"type": "invoke", **write}, {"type": "ok", **write}]
    one_a_line = "\n".join(map(json.dumps, events))
    for text in (
        json.dumps(events),
        json.dumps(events, indent=1, ensure_ascii=False),
        json.dumps({"seed": values, "events": events}),
        one_a_line.replace("\n", ""),
        f"# by hand\n{one_a_line}",
    ):
        found = [operation.value for operation in load(io.BytesIO(text.encode())).operations]
        assert found == [o.value for o in load(io.BytesIO(one_a_line.encode())).operations]
        assert found == values


PIECES: Final = (
    b'"', b"[", b"]", b"{", b"}", b",", b";", b":", b"\n", b"\r", b"\t", b"  ", b"#", b"#_", b"//",
    b"/*", b"\0", b"\x1a", b"\xff", b"\xef\xbb\xbf", b"\\", b"'", b"-", b"null", b"nil", b"true",
    b"NaN", b"1e999", b"0.5", b"[1, 2]", b"1" * 5000, b"[" * 500,
)  # fmt: skip


def damaged(data: bytes, rng: random.Random) -> bytes:
    """A few pieces put in, taken out, written twice; now and then the end is missing."""
    for _ in range(rng.randint(1, 4)):
        at, other = rng.randrange(len(data) + 1), rng.randrange(len(data) + 1)
        match rng.randrange(8):
            case 0 | 1 | 2:
                data = data[:at] + rng.choice(PIECES) + data[at:]
            case 3 | 4:
                data = data[:at] + data[at + rng.randint(1, 30) :]
            case 5 | 6:
                data = data[:at] + data[other : other + rng.randint(1, 60)] + data[at:]
            case _:
                data = data[:at]
    return data


@pytest.mark.slow
@pytest.mark.parametrize("format_name", FORMATS)
def test_a_damaged_file_is_checked_or_rejected_with_a_clear_error(format_name: str) -> None:
    model = find_model("fifo-queue" if format_name == "limo-hist" else "kv")
    whole = FORMATS[format_name]("green").encode()
    refused, longest = 0, 0
    for seed in range(200):
        data = damaged(whole, random.Random(seed))
        try:
            check(load(io.BytesIO(data)), model, budget=Budget(time_limit_s=5))
        except HistoryError as why:
            refused, longest = refused + 1, max(longest, len(str(why)))
        except CheckerError:
            refused += 1
        except Exception as why:
            pytest.fail(f"seed {seed}: {why!r}")
    assert refused > 50, "the damage was too small to prove anything"
    assert longest < 1000
