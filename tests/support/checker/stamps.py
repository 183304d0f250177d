"""Operations of sessions that have stamps or an unknown outcome."""

from msgspec import structs

from gong.history import Operation
from gong.history.event import Stamp
from tests.support.checker.sequential_histories import in_session
from tests.support.strategies import operation


def told(one: Operation, stamp: Stamp | None) -> Operation:
    return structs.replace(one, stamp=stamp)


def put(
    index: int,
    key: str,
    value: str,
    *,
    session: int,
    seq: int,
    stamp: Stamp | None,
    lost: bool = False,
) -> Operation:
    """Of several that overlap: all are called before any returns."""
    plain = operation(
        index, "put", value, call=index, return_=None if lost else 100 + index, key=key
    )
    return told(in_session(plain, session, seq), stamp)


def get(index: int, key: str, value: str | None, *, call: int, stamp: Stamp | None) -> Operation:
    plain = operation(index, "get", None, value, call=call, return_=call + 1, key=key)
    return told(in_session(plain, 50 + index, 1), stamp)
