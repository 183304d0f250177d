"""Find out which node has served a stale read, and whether the write that it missed has survived."""

from collections.abc import Sequence
from typing import Final

from gong.checker import Counterexample, Model
from gong.checker.explain.explanation import Anomaly
from gong.checker.follow_up.lost_writes import RegisterHistory, holds_values, on_key_of
from gong.checker.input.interpretation import interpreted
from gong.harness.diagnosis.failure import end_of
from gong.harness.diagnosis.families import CRASH, DISK_FAULT, POWER_CUT, family_of_action
from gong.harness.diagnosis.fingerprint import Place, Signature
from gong.harness.timeline.bands import Leader, node_number
from gong.harness.timeline.faults import Fault, annotations_of, cluster_size
from gong.harness.timeline.timeline import Timeline
from gong.history import History, Operation
from gong.history.analysis import NS_PER_S

_RECENT: Final = 2 * NS_PER_S
"""For so long, an election or a restart may explain a stale read. It is a guess."""


def signature_of_read(found: Counterexample, timeline: Timeline, model: Model | None) -> Signature:
    """Return what is known about a stale read. It is empty for any other violation."""
    if found.anomaly != Anomaly.STALE_READ:
        return Signature()
    history = timeline.history
    place = place_of(history.operations[found.culprit], timeline.leaders, timeline.faults)
    if model is None or (place in {"", "restarted follower"} and _follows_crash(found, history)):
        return Signature(place=place)
    return Signature(reappears=_reappears(found, history, model), place=place)


def _follows_crash(found: Counterexample, history: History) -> bool:
    """Return whether one of several nodes may have lost the write in a crash.

    Whether such a write reappears says nothing about the bug: another node may happen to have a copy.
    """
    operations = [history.operations[index] for index in found.operations]
    first, last = min(each.call_time for each in operations), max(map(end_of, operations))
    return cluster_size(history) > 1 and any(
        family_of_action(band) in {CRASH, POWER_CUT, DISK_FAULT}
        for band in annotations_of(history).bands
        if band.end is not None and first < band.end and band.start < last
    )


def _reappears(found: Counterexample, history: History, model: Model) -> bool:
    if found.details is None or not holds_values(model):
        return False
    history, model = interpreted(history, model), model.reading(())
    read = history.operations[found.culprit]
    key = RegisterHistory(history, model, on_key_of(read, history, model))
    write = key.missed_write(read, [history.operations[s.operation] for s in found.details.steps])
    return write is not None and key.reappearance(read, write) is not None


def place_of(read: Operation, leaders: Sequence[Leader], faults: Sequence[Fault]) -> Place:
    """Return the role of the node that has answered, or "" if the history leaves a doubt."""
    earlier = [each for each in leaders if each.time <= read.call_time]
    if read.node is None or not earlier or any(each.shard for each in leaders):
        return ""
    node, since = node_number(str(read.node)), read.call_time - _RECENT
    recent = [each for each in faults if each.start < end_of(read) and each.end > since]
    own = [each for each in recent if node in each.node_numbers]
    # gong sees an election late, so the next leader may already have led.
    elected = [each for each in leaders[1:] if since < each.time <= end_of(read) + _RECENT]
    leads = node_number(earlier[-1].name) == node
    if not leads and any(_is_deposed_by(fault, node, leaders) for fault in own):
        # It may have been elected again.
        return "" if node in {node_number(each.name) for each in elected} else "deposed leader"
    if elected:
        # Any other node may have passed the read on to the old or the new leader.
        return "new leader" if {node_number(each.name) for each in elected} == {node} else ""
    if leads:
        return "" if recent else "settled leader"
    if any(each.kills for each in own):
        return "restarted follower"
    return "" if recent else "follower"


def _is_deposed_by(fault: Fault, node: str, leaders: Sequence[Leader]) -> bool:
    """Return whether a fault has hit a leader and left it running, so that it may think it still leads."""
    before = [each for each in leaders if each.time <= fault.start]
    return bool(before) and node_number(before[-1].name) == node and not fault.kills
