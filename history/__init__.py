"""Histories: what clients did, as events and operations, and the files that store them.

Start with `event` and `operation` for the data types, and `pairing` for how events become
operations. `formats` reads and writes file formats, `schema` interprets the fields of a record,
`files` handles bytes on disk, and `recording` records a history while a program runs.
"""

from typing import TYPE_CHECKING

from gong.on_demand import names_of

if TYPE_CHECKING:
    from gong.history.errors import HistoryError as HistoryError
    from gong.history.event import (
        Event as Event,
        Fail as Fail,
        Info as Info,
        Invocation as Invocation,
        Ok as Ok,
        Response as Response,
    )
    from gong.history.formats import FORMAT_NAMES as FORMAT_NAMES, load as load
    from gong.history.history import History as History
    from gong.history.operation import (
        MISMATCH as MISMATCH,
        Operation as Operation,
        Outcome as Outcome,
    )
    from gong.history.pairing import Paired as Paired, Pairing as Pairing, pair as pair
    from gong.history.recording.mapping import Call as Call
    from gong.history.recording.objects import (
        Recording as Recording,
        record as record,
        tickets as tickets,
    )
    from gong.history.recording.recorder import Recorder as Recorder
    from gong.history.recording.stamps import set_stamp as set_stamp
    from gong.history.rich_values import Instance as Instance
else:
    __getattr__, __dir__, __all__ = names_of(
        __name__,
        {
            "errors": "HistoryError",
            "event": "Event Fail Info Invocation Ok Response",
            "formats": "FORMAT_NAMES load",
            "history": "History",
            "rich_values": "Instance",
            "recording.mapping": "Call",
            "recording.objects": "Recording record tickets",
            "operation": "MISMATCH Operation Outcome",
            "pairing": "Paired Pairing pair",
            "recording.recorder": "Recorder",
            "recording.stamps": "set_stamp",
        },
    )
