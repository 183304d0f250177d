"""What the commands of `node`, `clients` and `harness` share: exit codes, and times as arguments."""

import math
from contextlib import suppress
from enum import IntEnum
from typing import Any, Final

import click

from gong.durations import seconds_in


class ExitCode(IntEnum):
    """The exit status of a command. Scripts may rely on these values."""

    VALID = 0
    NOT_VALID = 1
    UNDECIDED = 2
    WRONG_INPUT = 254
    DEFECT = 255


class Finite(click.FloatRange):
    """A float range that rejects "nan" and "inf", which would pass the bounds check."""

    def convert(
        self,
        value: Any,  # noqa: ANN401 - the signature is click's
        param: click.Parameter | None,
        ctx: click.Context | None,
    ) -> float:
        """Return the number."""
        number = float(super().convert(value, param, ctx))
        if not math.isfinite(number):
            self.fail(f"{value!r} is not a finite number.", param, ctx)
        return number

    def _describe_range(self) -> str:
        """Click would describe a range without bounds as "x<=None"."""
        return "" if self.min is None and self.max is None else super()._describe_range()


class Seconds(Finite):
    """A time in seconds, which may also be written with units, as in `2m` or `1h30m`."""

    name = "seconds"

    def convert(
        self,
        value: Any,  # noqa: ANN401 - the signature is click's
        param: click.Parameter | None,
        ctx: click.Context | None,
    ) -> float:
        """Return the number of seconds."""
        with suppress(ValueError):  # a number needs no unit
            value = seconds_in(str(value))
        try:
            seconds = float(value)
        except ValueError:
            self.fail(f"{value!r} is not a time such as 90, 90s, 2m or 1h30m.", param, ctx)
        return super().convert(seconds, param, ctx)


SECONDS: Final = Seconds(min=0, min_open=True)
