"""Import Trio in a process under the supervisor, so that it behaves the same in every run."""

import ctypes.util
import random
from importlib import import_module


def import_trio() -> None:
    """Call this before anything else imports Trio."""
    # Trio looks for libpthread to name its threads. Python finds a library by running `ldconfig`,
    # whose output would change the run whenever any library has been installed on the machine.
    original = ctypes.util.find_library
    vars(ctypes.util)["find_library"] = lambda _: None
    try:
        scheduler = import_module("trio._core._run")
    finally:
        ctypes.util.find_library = original
    # Trio otherwise orders its tasks by their addresses. It offers this switch to test frameworks.
    vars(scheduler)["_ALLOW_DETERMINISTIC_SCHEDULING"] = True


def reseed() -> None:
    """Seed Trio's and Python's generators again, because all runs start from the same snapshot."""
    random.seed()
    vars(import_module("trio._core._run"))["_r"].seed()
