"""The general search, which checks one object's history against any model within a budget.

Start with `wing_gong`, which describes the algorithm and proves its reductions. `general` is the
entry point, `prepare` and `table` number the input, `lowering` calls the native search, and
`culprit` and `causes` explain a violation.
"""

from typing import Final

NATIVE: Final = "native"
"""The `--engine` name of the search in C++."""

REFERENCE: Final = "reference"
"""The `--engine` name of the search in Python."""
