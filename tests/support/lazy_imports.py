"""Performs gong's lazy imports before the tests begin.

A name that was first used while a test had replaced its source would keep the replacement for ever.
So a test replaces a name in the module that uses it, whichever tests have run before.
"""

import re
import sys
from types import LazyImportType

_OF_GONG = re.compile(r"'gong\.(?!.*\._native)")  # a build may lack the native parts


def resolve_lazy_imports():
    """Resolve the names of gong in its modules that are loaded, and in those that this loads."""
    done = {"gong"}  # its names lead to everything, and tests do not replace them
    while left := [name for name in sys.modules if name.startswith("gong.") and name not in done]:
        done.update(left)
        for module in map(sys.modules.get, left):
            for name, value in list(vars(module).items()):
                if type(value) is LazyImportType and _OF_GONG.search(repr(value)):
                    getattr(module, name)
