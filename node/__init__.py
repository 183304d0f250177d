"""A replica of a replicated state machine: protocol cores, and the runtime that does their I/O.

Start with `runtime.replica` for the tasks of a replica, and with `core.interface` for what a
protocol implements. `config` describes the configuration file, and `embedded` provides `open_log`.
`commands` has `gong node`, `gong master` and `gong simplesvr`.
"""

from typing import TYPE_CHECKING

from gong.packages import submodules_of

if not TYPE_CHECKING:
    __getattr__ = submodules_of(__name__)
