"""A `gc.get_referents` that lists the values of every dictionary.

Python 3.13.0 keeps the values of an instance's `__dict__` in the instance, and reports none for that
dictionary. A caller would take it for one without mutable parts.
"""

import gc
import sys
from typing import Any, Final


def _with_hidden_values(*objects: object) -> list[Any]:
    found: list[Any] = []
    for one in objects:
        referents = gc.get_referents(one)
        found += one.values() if type(one) is dict and not referents else referents
    return found


get_referents: Final = _with_hidden_values if sys.version_info[:2] == (3, 13) else gc.get_referents
