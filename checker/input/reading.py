"""Another way to understand a history. `gong.checker.stages.readings` checks whether it matters."""

from collections.abc import Callable
from typing import NamedTuple

lazy from gong.checker.model import Model
lazy from gong.checker.verdict import Verdict
lazy from gong.findings import Kind
lazy from gong.history import History


class Reading(NamedTuple):
    """What the user may have meant, where a history or a command does not say."""

    kind: Kind
    """The kind of the doubt, if this reading has another verdict."""
    history: History
    model: Model
    text: Callable[[Verdict], str]
    """Given that verdict, says what was read differently, and how to settle it."""
    subject: str = ""
    """What distinguishes doubts of one kind."""
    consistency: str | None = None
    """The guarantee, if the reading has another one."""
    keeps_facts: bool = True
    """Whether the declared facts, such as the order of the stamps, hold in it too."""
