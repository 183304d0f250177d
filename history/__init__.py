"""Histories: what clients did, as events and operations, and the files that store them.

Start with `event` and `operation` for the data types, and `pairing` for how events become
operations. `formats` reads and writes file formats, `schema` interprets the fields of a record,
`files` handles bytes on disk, and `recording` records a history while a program runs.
"""

from typing import TYPE_CHECKING

from gong.packages import public_names, submodules_of
lazy from gong.history.errors import HistoryError as HistoryError
lazy from gong.history.event import (
    Event as Event,
    Fail as Fail,
    Info as Info,
    Invocation as Invocation,
    Ok as Ok,
    Response as Response,
)
lazy from gong.history.formats import FORMAT_NAMES as FORMAT_NAMES, load as load
lazy from gong.history.history import History as History
lazy from gong.history.operation import (
    MISMATCH as MISMATCH,
    Operation as Operation,
    Outcome as Outcome,
)
lazy from gong.history.pairing import Paired as Paired, Pairing as Pairing, pair as pair
lazy from gong.history.recording.mapping import Call as Call
lazy from gong.history.recording.objects import (
    Recording as Recording,
    record as record,
    tickets as tickets,
)
lazy from gong.history.recording.recorder import Recorder as Recorder
lazy from gong.history.recording.stamps import set_stamp as set_stamp
lazy from gong.history.rich_values import Instance as Instance

if not TYPE_CHECKING:
    __getattr__ = submodules_of(__name__)
    __all__ = [*public_names(globals())]  # noqa: PLE0604
