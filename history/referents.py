"""A `gc.get_referents` that lists the values of every dictionary.

Python 3.13.0 keeps the values of an instance's `__dict__` in the instance, and reports none for that
dictionary. A caller would take it for one without mutable parts.
"""

import gc
import sys
from collections.abc import Iterable
from types import GetSetDescriptorType
from typing import Any, Final

_MAY_HIDE: Final = sys.version_info[:2] == (3, 13)


def hidden_dictionaries(objects: Iterable[object]) -> list[Any]:
    """Return the `__dict__` of each instance, if `get_referents` may report only its values."""
    found = []
    for one in objects if _MAY_HIDE else ():
        for kind in type(one).__mro__:
            descriptor = vars(kind).get("__dict__")
            if type(descriptor) is GetSetDescriptorType:  # a proxy's property could raise
                found.append(descriptor.__get__(one))
    return found


def _with_hidden_values(*objects: object) -> list[Any]:
    found: list[Any] = []
    for one in objects:
        referents = gc.get_referents(one)
        found += one.values() if type(one) is dict and not referents else referents
    return found


get_referents: Final = _with_hidden_values if _MAY_HIDE else gc.get_referents
