"""The vocabulary of plans, and the routes that several built-in models share.

A plan has the names by which the manual knows its engines. `gong.checker.linearizability.plan` resolves them.
"""

from typing import Final

from msgspec import Struct


class Plan(Struct, frozen=True):
    """How the histories of one model are checked."""

    on_columns: tuple[str, ...] = ()
    """Names in `plan.ENGINES`. This route runs before the per-key engines, if the history has columns."""
    per_key: tuple[str, ...] = ()
    """Names for `lazy_engines.key_engine`. Each key that is left goes to these, then to `search`."""
    variants: str | None = None
    """A name for `lazy_engines.variant_chooser`, if `Model.reading` is not enough to choose a variant of the model."""
    first: tuple[str, ...] = ()
    """Names in `plan.ENGINES`. These need no columns, and run before all others."""
    search: str = "general"
    """A name for `lazy_engines.search`. It gets each key that all engines have declined."""


OF_REGISTERS: Final = ("zones", "contradiction", "sweep", "window")
SWEPT: Final = ("sweep",)
"""For the objects that no excerpt can cut up, a key without an order goes to the per-key engines."""
OF_SUMS: Final = ("sweep", "window")
OF_ITEMS: Final = ("sweep", "few-suspects", "window", "many-suspects")
