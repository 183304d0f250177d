"""Jepsen's `set-full`: the eventually consistent set, for tests that end without final reads."""

from typing import Final

from gong.checker.guarantees.eventual_set import EventualSet
from gong.checker.models.built_in import BUILT_IN, has_record


@has_record(BUILT_IN["set-full"])
class SetFull(EventualSet):
    """If no read is marked as final, the last read is final even if adds follow it."""

    name = "set-full"
    needs_final_read = False


MODEL: Final[SetFull] = SetFull()
