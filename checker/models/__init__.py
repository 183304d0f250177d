"""The built-in models. Each has a module whose `MODEL` is an instance.

Start with `register`, the simplest. `built_in` lists all of them with what the rest of the checker
knows about each, and `by_name` finds a model by its name. `isolation` and `predicates` define the levels
and queries of transactions, and `source` analyses the code of a user's model.
"""

from typing import TYPE_CHECKING

from gong.packages import submodules_of

if not TYPE_CHECKING:
    __getattr__ = submodules_of(__name__)
