"""Whatever arrives, and whatever is asked in whichever order: native framing does what that in Python does."""

from collections.abc import Callable, Iterable
from functools import partial

import pytest
from hypothesis import given, settings, strategies as st

from gong.node.errors import FrameTooLarge
from gong.node.native_part import IN_PYTHON, native_part
from gong.node.wire.framing import FrameDecoder, frame

pytestmark = pytest.mark.skipif(native_part() is None, reason="nothing native was built")

limits = st.sampled_from([0, 3, 300, 2**32 - 1])
payloads = st.binary(max_size=6) | st.binary(min_size=250, max_size=310)
frames = payloads.map(lambda payload: len(payload).to_bytes(4) + payload)
chunks = st.one_of(
    frames,
    st.lists(frames, max_size=3).map(b"".join),
    st.builds(lambda data, end: data[:end], frames, st.integers(0, 8)),
    st.binary(max_size=9),
)
calls = st.one_of(
    st.tuples(st.sampled_from(["receive_data", "frames", "lone_frame"]), chunks),
    st.tuples(st.sampled_from(["next_frame", "next_frame", "clear"])),
    st.tuples(st.just("allow"), limits),
)


def outcome(call: Callable[[], object]) -> list[object]:
    """What it gives, frame by frame if there are several, and why it refuses."""
    seen: list[object] = []
    try:
        result = call()
        is_several = isinstance(result, Iterable) and not isinstance(result, bytes)
        seen.extend(result if is_several else [result])  # type: ignore[arg-type]
    except FrameTooLarge as why:
        seen.append(str(why))
    return seen


def test_the_native_implementations_are_in_use() -> None:
    assert frame is not IN_PYTHON["frame"]
    assert FrameDecoder is not IN_PYTHON["FrameDecoder"]


@settings(max_examples=60, deadline=None)
@given(payload=payloads, limit=limits, kind=st.sampled_from([bytes, bytearray]))
def test_native_and_python_encoders_produce_the_same_frames(
    payload: bytes, limit: int, kind: type
) -> None:
    native, in_python = (partial(f, kind(payload), limit) for f in (frame, IN_PYTHON["frame"]))
    assert outcome(native) == outcome(in_python)


@pytest.mark.slow
@settings(max_examples=300, deadline=None)
@given(limit=limits, calls=st.lists(calls, max_size=12))
def test_native_and_python_decoders_split_and_reject_alike(
    limit: int, calls: list[tuple[object, ...]]
) -> None:
    decoders = FrameDecoder(limit), IN_PYTHON["FrameDecoder"](limit)
    for name, *arguments in calls:
        native, in_python = (
            (outcome(partial(getattr(each, str(name)), *arguments)), each.incomplete_bytes)
            for each in decoders
        )
        assert native == in_python
