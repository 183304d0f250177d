"""Pause Python's cyclic garbage collector, or shorten its passes."""

import gc
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def without_gc() -> Iterator[None]:
    """Disable the collector, whose passes are slow and run finalizers at unpredictable times."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()


@contextmanager
def collecting_only_new_objects() -> Iterator[None]:
    """Hide the existing objects from the collector, unless the program has frozen some itself."""
    if gc.get_freeze_count():
        yield  # `gc.unfreeze` would thaw those too
        return
    gc.freeze()
    try:
        yield
    finally:
        gc.unfreeze()
