"""`gong stats`: how a system behaved in one history, and several histories side by side.

`sources` reads what a run has stored, `summary` takes the figures of each history from
`gong.harness.timeline`, `comparison` groups them, and `limits` judges them. `tables` and `failovers`
lay all that out once, as a `table`, for `terminal` and for the pages in `gong.harness.report`.
`frames` offers the operations and the faults as columns for pandas and Polars.
"""

from typing import TYPE_CHECKING

from gong.packages import submodules_of

if not TYPE_CHECKING:
    __getattr__ = submodules_of(__name__)
