"""Histories for the checks of the effects of requests."""

import gong


def events_of(orders, charges=None, first=0):
    recorder = gong.Recorder(None, keep_events=True)
    for process, (value, ending) in enumerate(orders, start=first):
        getattr(recorder, ending)(recorder.invoke(process, "order", value), value)
    if charges is not None:
        recorder.ok(recorder.invoke(99, "charges"), charges)
    return recorder.events
