"""What happened during a history, as values: its faults, its leaders, and its reads and writes.

The checks of a run, the report and `gong stats` read this, and none interprets names. Start with
`timeline`, and then `figures`, which computes all rates and latencies. `availability` decides when
requests went unserved.
`bands`, `foreign_faults`, `declared` and `faults` read the annotations, and `earlier_runs` makes up
for those that earlier releases did not record.
`access` says which operations are reads.
`client_errors` groups the errors with which operations have ended.
"""

from typing import TYPE_CHECKING

from gong.packages import submodules_of

if not TYPE_CHECKING:
    __getattr__ = submodules_of(__name__)
