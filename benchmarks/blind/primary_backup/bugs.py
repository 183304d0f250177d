"""The bugs of the third blind set, which `bugs.md` describes."""

from typing import Final

FAULTS: Final = {
    "one-sided-rollback": "QuickFailovers",
    "unsealed-vote": "ReconnectAfterVote",
    "fatal-divergence": "LongIsolation",
    "abandoned-election": "IsolateAllThenKill",
    "resumed-primary": "QuickRestart",
    "stale-position": "ElectLaggingBackup",
    "interrupted-copy": "FailoverInCopy",
    "endless-handshake": "PauseInHandshake",
    "unapplied-checkpoint": "RestartAfterCatchUp",
    "rejoining-abstains": "FailoverInRejoin",
    "own-disk-status": "FailBackupDisks",
    "unknown-epoch": "NeedBriefPrimary",
}
"""The class in `aimed.py` for each bug."""
_LIMITS_S: Final = {
    "abandoned-election": 20,
    "endless-handshake": 17,
    "rejoining-abstains": 20,
    "unknown-epoch": 20,
}


def time_limit_s(bug: str) -> float:
    """Return the length of a run that shows the bug. A stall must outlast the adapter's bound."""
    return _LIMITS_S.get(bug, 12)
