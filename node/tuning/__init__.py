"""Process tuning: requests to the kernel and the allocator that make a replica faster.

No tuning affects correctness. The environment variable `GONG_TUNING` chooses what is applied: `off`,
or a comma-separated list of names, in which `default` stands for the default set. It is not in the
configuration file because memory must be tuned before the code that reads that file is imported.
`python -m benchmarks.store.tuning` measures what each item gains. Start with this module.
"""

import os
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Final

from gong.node.errors import ConfigError
lazy from gong.node.tuning import scheduler_wakeup, time_slice
lazy from gong.node.tuning.huge_pages import ask_for_huge_pages

VARIABLE: Final = "GONG_TUNING"

DEFAULT: Final = ("huge-pages", "malloc")
OPTIONAL: Final = ("time-slice", "wake-ups")
"""These help only on a machine whose processors are all busy."""


def enabled() -> frozenset[str]:
    """The names of the items that the operator has chosen.

    Raises:
        ConfigError: `GONG_TUNING` has an unknown name.
    """
    choice = os.environ.get(VARIABLE, "").strip() or "default"
    if choice == "off":
        return frozenset()
    names: list[str] = []
    for name in map(str.strip, choice.split(",")):
        if name not in ("default", *DEFAULT, *OPTIONAL):
            raise ConfigError(
                f"{VARIABLE}: unknown name {name!r}; expected off, or a comma-separated list of "
                f"{', '.join(('default', *DEFAULT, *OPTIONAL))}"
            )
        names += DEFAULT if name == "default" else [name]
    return frozenset(names)


def tune_memory() -> None:
    """Tune the allocators of this process. Call this before importing the code that will run."""
    if chosen := enabled() & {"huge-pages", "malloc"}:
        ask_for_huge_pages(for_python="huge-pages" in chosen, for_malloc="malloc" in chosen)


@contextmanager
def tuned_scheduling() -> Iterator[None]:
    """Tune how the kernel schedules this thread. Helper threads end with the block."""
    chosen = enabled()
    with ExitStack() as stack:
        if "time-slice" in chosen:
            time_slice.ask_for_short_slices()
        if "wake-ups" in chosen:
            stack.enter_context(scheduler_wakeup.reminded())
        yield
