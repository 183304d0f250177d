"""Click parameter types for numbers, times and ranges of seeds."""

import re
from typing import Any, Final

import click

from gong.command_line import SECONDS as SECONDS, Finite, Seconds as Seconds

POSITIVE: Final = Finite(min=0, min_open=True)
"""A finite number greater than zero."""
NOT_NEGATIVE: Final = Finite(min=0)

SEEDS_MAX: Final = 1 << 63
"""Seeds are 64-bit numbers wherever they are stored."""


class Seeds(click.ParamType[range]):
    """`1000` for the first thousand seeds, `17:19` for 17 and 18."""

    name = "seeds"

    def convert(
        self,
        value: Any,  # noqa: ANN401 - the signature is click's
        param: click.Parameter | None,
        ctx: click.Context | None,
    ) -> range:
        """Parse `N` or `A:B` into a range of seeds."""
        if isinstance(value, range):
            return value
        found = re.fullmatch(r"(?:([0-9]+):)?([0-9]+)", str(value).strip(), re.ASCII)
        if found is None:
            self.fail(f"{value!r} is neither a number N nor a range A:B.", param, ctx)
        seeds = range(int(found[1] or 0), int(found[2]))
        if not seeds:
            self.fail(
                f"{value!r} is an empty range; the end is exclusive, so 17:18 is the single seed "
                "17.",
                param,
                ctx,
            )
        if seeds.stop > SEEDS_MAX:
            self.fail(f"{value!r} exceeds the maximum of {SEEDS_MAX}.", param, ctx)
        return seeds
