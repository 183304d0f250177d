"""Name the operations that a recorded object has forwarded, and that a verdict therefore ignores."""

from collections.abc import Mapping
from dataclasses import replace

lazy from gong.checker.verdict import Linearizable, NotLinearizable, Verdict
lazy from gong.history.python_calls import FORWARDED


def with_forwarded(verdict: Verdict, header: Mapping[str, object]) -> Verdict:
    """Return the verdict with a caveat if the history's header lists such operations."""
    names = header.get(FORWARDED)
    if not names or not isinstance(names, list):
        return verdict
    listed = ", ".join(map(str, names))
    if isinstance(verdict, Linearizable):
        note = f"gong did not check these operations, because they were not recorded: {listed}"
        return replace(verdict, caveat=". ".join(filter(None, (verdict.caveat, note))))
    if isinstance(verdict, NotLinearizable):
        note = f"These operations were not recorded, and must not change the object: {listed}."
        return replace(verdict, caveat=" ".join(filter(None, (verdict.caveat, note))))
    return verdict
