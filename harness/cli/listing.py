"""`gong list`: describe the built-in systems, workloads, faults and models by their docstrings."""

import sys
from collections.abc import Callable, Iterator
from functools import partial
from importlib import import_module
from textwrap import wrap
from typing import Final

import click

lazy from gong.checker import find_model
lazy from gong.checker.models.by_name import BUILT_IN_NAMES
lazy from gong.harness.adapters.catalogue import MAELSTROM, OWN, built_in_adapters
lazy from gong.harness.faults.kinds import KINDS
lazy from gong.harness.formatting.terminal import echo
lazy from gong.harness.workloads.catalogue import WORKLOADS, find_workload

_EPILOG = """\b
Example:
  gong list faults
"""

USUAL: Final = {
    "workloads": (
        *("kv", "register", "cas-register", "set", "counter", "fifo-queue", "mutex"),
        "txn-list-append",
    ),
    "faults": (
        *("kill-leader", "kill", "kill-all", "pause-leader", "pause", "partition-leader"),
        *("partition", "slow", "power-cut", "disk-error", "calls", "clock-jump"),
    ),
}
"""The names that a list describes first. Each usual workload has a model of the same name."""
USUAL["models"] = USUAL["workloads"]


def _summary(described: object) -> str:
    """Return the first paragraph of an object's docstring as one line."""
    return " ".join((described.__doc__ or "").partition("\n\n")[0].split())


def _model_summary(name: str) -> str:
    # The docstring of a model's class lists its operations; that of its module says what it is.
    return _summary(sys.modules[type(find_model(name)).__module__])


def _systems() -> Iterator[tuple[str, str]]:
    yield OWN, "gong's own replicated key-value store."
    for name, adapter in built_in_adapters().items():
        yield name, _summary(adapter)
    yield f"{MAELSTROM}:PROGRAM", _summary(import_module("gong.harness.maelstrom.protocol").System)


def _workloads() -> Iterator[tuple[str, str]]:
    """Describe each workload by its model, unless the function that builds it has a docstring."""
    for name, (build, _) in WORKLOADS.items():
        own = "" if isinstance(build, partial) else _summary(build)
        yield name, own or _model_summary(find_workload(name).model)


def _faults() -> Iterator[tuple[str, str]]:
    """Keep each family together. The faults that belong to none come last."""
    families = [*dict.fromkeys(kind.family for kind in KINDS.values() if kind.family), ""]
    for family in families:
        yield from ((name, _summary(kind)) for name, kind in KINDS.items() if kind.family == family)


def _models() -> Iterator[tuple[str, str]]:
    return ((name, _model_summary(name)) for name in BUILT_IN_NAMES)


_LISTS: Final[dict[str, tuple[str, Callable[[], Iterator[tuple[str, str]]]]]] = {
    "systems": ("gong run --system", _systems),
    "workloads": ("gong run --workload", _workloads),
    "faults": ("gong run --faults", _faults),
    "models": ("gong check --model", _models),
}
"""For each list, the option that accepts its names, and the function that yields its rows."""


@click.command("list", epilog=_EPILOG)
@click.argument(
    "subject",
    type=click.Choice([*_LISTS]),
    required=False,
    metavar="[systems|workloads|faults|models]",
)
@click.option("-v", "--verbose", is_flag=True, help="Describe all names, not only the usual ones.")
def command(*, subject: str | None, verbose: bool) -> None:
    """List the built-in systems, workloads, faults or models.

    Without an argument, the command prints all four lists.
    """
    formatter = click.get_current_context().make_formatter()
    for name in [subject] if subject else _LISTS:
        option, rows = _LISTS[name]
        others = dict(rows())
        usual = [(each, others.pop(each)) for each in USUAL.get(name, [*others])]
        with formatter.section(f"{name.capitalize()}, for `{option}`"):
            formatter.write_dl(usual)
        if others and verbose:
            with formatter.section(f"Other {name}"):
                formatter.write_dl(list(others.items()))
        elif others:
            with formatter.section(f"Other {name}, which --verbose describes"):
                lines = wrap(", ".join(others), formatter.width - 2, break_on_hyphens=False)
                formatter.write("".join(f"  {line}\n" for line in lines))
    echo(formatter.getvalue(), nl=False)
