"""Doubt a violation that a call which was not recorded may explain.

A name such as `size` is no proof that a method changes nothing, so every method counts. Only its time and
its key can exclude a call.
"""

from collections.abc import Iterator, Mapping, Sequence

lazy from gong.checker.input.reach import Reach
lazy from gong.checker.model import Model
lazy from gong.checker.verdict import Counterexample
lazy from gong.findings import Finding, Kind
lazy from gong.history import Operation
lazy from gong.history.python_calls import UNRECORDED
lazy from gong.history.recording.unrecorded import spelling


def unrecorded_calls(
    header: Mapping[str, object],
    operations: Sequence[Operation],
    found: Counterexample,
    model: Model,
    guarantee: str,
) -> Iterator[Finding]:
    """Yield a doubt for each method that could have changed the object before the violation."""
    if not isinstance(notes := header.get(UNRECORDED), list):
        return
    reach = Reach(operations, found, model, guarantee)
    key = spelling(reach.key)
    names = dict[str, None]()
    for note in notes:
        match note:
            case [str(name), other, int(time) | float(time)] if time <= reach.end:
                if key is None or other in (None, key):
                    names[name] = None
    for name in names:
        text = (
            f"{name} was called without being recorded, and may explain a violation "
            f"({found.anomaly}, at operation {found.operation}). Record {name} too, or, if it "
            "changes nothing that the model describes, call it on the original object"
        )
        yield Finding.doubt(Kind.UNRECORDED_CALL, text, subject=name, invalidates=True)
