"""End a process without the cost of taking its modules apart."""

import atexit
import gc
import os
import sys
import threading  # noqa: TID251 - no thread is started
from contextlib import suppress
from io import BufferedRandom, BufferedWriter, TextIOWrapper
from typing import NoReturn

_FILES = (TextIOWrapper, BufferedWriter, BufferedRandom)


def quick_exit(status: int) -> NoReturn:
    """Join threads, call exit handlers and flush files as Python does, but free no objects.

    Call `gc.freeze` after the imports, so that only the newer objects are searched for files.
    """
    vars(threading)["_shutdown"]()  # `multiprocessing` ends its forks with these two calls too
    atexit._run_exitfuncs()  # noqa: SLF001
    files = [each for each in gc.get_objects() if issubclass(type(each), _FILES)]
    for file in (*files, sys.stdout, sys.stderr):
        with suppress(OSError, ValueError):  # it is closed, or its reader has gone
            file.flush()
    os._exit(status)
