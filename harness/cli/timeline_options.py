"""The options with which `gong stats` and `gong report` are told what a history leaves open."""

from collections.abc import Callable
from dataclasses import dataclass, fields, replace
from typing import Any, Self

import click

lazy from gong.harness.cli import InputError
lazy from gong.harness.cli.common_options import single_option
lazy from gong.harness.timeline.answers import ANSWERS
lazy from gong.harness.timeline.faults import PAIRS
lazy from gong.harness.timeline.units import UNITS, in_nanoseconds
lazy from gong.history import History


@dataclass(frozen=True, slots=True, kw_only=True)
class Declarations:
    """The values of `timeline_options`."""

    pairs: tuple[tuple[str, str | None], ...] = ()
    answers: tuple[str, ...] = ()
    time_unit: str | None = None

    @classmethod
    def taken_from(cls, given: dict[str, Any]) -> Self:
        """Remove the values of `timeline_options` from a command's arguments, and return them."""
        return cls(**{field.name: given.pop(field.name) for field in fields(cls)})

    def applied_to(self, history: History) -> History:
        """Return the history as if its header had these declarations."""
        header = dict(history.header)
        if self.pairs:
            own = header.get(PAIRS)
            header[PAIRS] = (own if isinstance(own, dict) else {}) | dict(self.pairs)
        if self.answers:
            own = header.get(ANSWERS)
            header[ANSWERS] = [*(own if isinstance(own, list) else ()), *self.answers]
        history = replace(history, header=header)
        return in_nanoseconds(history, self.time_unit) if self.time_unit else history

    def require_events(self, names: set[str | None]) -> None:
        """Raise InputError if a pair begins with none of these names of annotations."""
        for start, _ in self.pairs:
            if start not in names:
                raise InputError(f"--pair: no history has an event named {start!r}")


def _pairs(
    _: click.Context, __: click.Parameter, given: tuple[str, ...]
) -> tuple[tuple[str, str | None], ...]:
    pairs = []
    for text in given:
        start, has_end, end = (part.removeprefix(":") for part in text.partition("="))
        if not start or (has_end and not end):
            raise click.BadParameter(f"expected START=END or NAME, not {text!r}")
        pairs.append((start, end or None))
    return tuple(pairs)


def timeline_options[Command: Callable[..., Any]](command: Command) -> Command:
    """Add the options whose values are the fields of `Declarations`."""
    options = (
        click.option(
            "--pair",
            "pairs",
            metavar="START=END",
            multiple=True,
            callback=_pairs,
            help="The names of the events that begin and end a fault. One name alone stands for a "
            "fault that is over when its action completes. Repeat this for each kind of fault.",
        ),
        click.option(
            "--answer",
            "answers",
            metavar="TEXT",
            multiple=True,
            help="Failures whose error contains this text are responses of a working system, and "
            "no sign of an outage. You can repeat this.",
        ),
        single_option(
            "--time-unit",
            type=click.Choice([*UNITS]),
            help="The unit of the history's times, if its fields name none.",
        ),
    )
    for option in reversed(options):
        command = option(command)
    return command
