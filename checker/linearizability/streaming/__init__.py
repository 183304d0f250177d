"""Check linearizability while a history is being recorded.

Start with `checker`, the public interface. `pairing` matches responses with invocations,
`one_object` queues the events of each object, and `frontier` is the search.
"""

lazy from gong.checker.linearizability.streaming.checker import (
    StreamingChecker as StreamingChecker,
    StreamingVerdict as StreamingVerdict,
)
lazy from gong.checker.linearizability.streaming.one_object import Alarm as Alarm
