"""The bugs of the second blind set, which `bugs.md` describes."""

from typing import Final

FAULTS: Final = {
    "longest-log": "ReturnWithLongLog",
    "truncate-at-start": "RestartAll",
    "lease-from-response": "LateAcknowledgements",
    "vote-during-lease": "LateSuspicion",
    "reply-by-position": "BriefIsolation",
    "reused-request-id": "RestartTwice",
    "segment-order": "RestartOften",
    "unsynced-rollover": "CutPowerAfterRollover",
    "snapshot-in-place": "KillInSnapshot",
    "outdated-snapshot": "RepeatedSnapshot",
    "compacted-catch-up": "NeedLaggingBackup",
    "no-quorum-check": "DeafPrimary",
}
"""The class in `aimed.py` for each bug."""
_STALLS: Final = ("compacted-catch-up", "no-quorum-check")


def time_limit_s(bug: str) -> float:
    """Return the length of a run that shows the bug. A stall must outlast the adapter's bound."""
    return 20 if bug in _STALLS else 9
