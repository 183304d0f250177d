"""What a run must contain in order to show each bug, and how much of that a planned run has.

Each count looks only at the options of a run and at its plan of faults. It never asks which recipe
has drawn them, so it applies to any planner. The conditions come from the bugs' reports, and the counts
are those of the plan: a run may miss some of its aims.
"""

from collections.abc import Callable
from typing import Final, NamedTuple

from gong.harness.faults.plan import PlannedFault
from gong.harness.faults.traits import Need
from gong.harness.run.preparation import PreparedRun

_WITH_REVISIONS: Final = ("mvcc-kv", "revisioned-kv", "watch")
_WITH_REVISIONS_OF_DELETES: Final = ("mvcc-kv", "watch")
_STORAGE_DRILLS: Final = ("sole-witness", "housekeeping")
_RACING_RATE_MIN: Final = 80
"""At a lower rate, requests seldom overlap."""


class Opportunity(NamedTuple):
    """One way in which a search can show a bug. Its amounts cannot be added to those of another way."""

    bug: str
    unit: str
    amount: Callable[[PreparedRun], float]

    def __str__(self) -> str:
        return f"{self.bug}: {self.unit}"


def faults_due(run: PreparedRun) -> list[PlannedFault]:
    """Return the faults that begin within the time limit. A plan has more in reserve."""
    due = [fault for fault in run.plan if fault.start_s <= run.options.time_limit_s]
    return due[: run.options.trials * len(run.kinds)] if run.options.trials else due


def kills(run: PreparedRun) -> int:
    """Return the number of faults that kill nodes."""
    return sum(Need.KILL in run.kinds[fault.kind].needs for fault in faults_due(run))


def _count(run: PreparedRun, *kinds: str) -> int:
    return sum(fault.kind in kinds for fault in faults_due(run))


def _requests(run: PreparedRun) -> float:
    """Leave out the runs of drills, which stop the load and send their own requests."""
    options = run.options
    return 0 if options.trials else (options.rate or 0) * options.time_limit_s


def _seconds_of(run: PreparedRun, *kinds: str) -> float:
    """Return the kinds' part of the run. They choose their own moments, so the plan has no count."""
    due = faults_due(run)
    if run.options.trials:  # such a run ends long before its time limit
        return sum(fault.length_s for fault in due if fault.kind in kinds)
    return run.options.time_limit_s * _count(run, *kinds) / len(due) if due else 0


def _kills_after(method: str, run: PreparedRun) -> float:
    """Each of these faults draws one of the run's methods."""
    methods = run.options.maintenance
    return _count(run, "kill-after-maintenance") / len(methods) if method in methods else 0


def _kills_during_stalls(run: PreparedRun) -> float:
    return kills(run) if run.options.nodes > 1 and _count(run, "stall-threads") else 0


def _crashes_of_single_node(run: PreparedRun) -> float:
    """The node must crash between its response and its sync, which a plain kill hardly ever hits."""
    crashes = _count(run, "crash-points", "power-cut", *_STORAGE_DRILLS)
    return crashes if run.options.nodes == 1 else 0


def _kills_after_defragmentation(run: PreparedRun) -> float:
    return _kills_after("defragment", run) if run.options.workload in _WITH_REVISIONS else 0


def _crashes_among_defragmentations(run: PreparedRun) -> float:
    options = run.options
    is_suited = options.workload in _WITH_REVISIONS and "defragment" in options.maintenance
    return _seconds_of(run, "crash-points") if is_suited else 0


def _outages_under_watches(run: PreparedRun) -> float:
    if run.options.workload != "watch" or run.options.nodes == 1:
        return 0
    return sum(fault.kind.startswith(("partition", "pause")) for fault in faults_due(run))


def _kills_after_compaction(run: PreparedRun) -> float:
    """The compaction must remove a delete, and must commit that before it has finished."""
    has_batches = any("compaction-batch-limit" in each for each in run.options.settings)
    is_suited = has_batches and run.options.workload in _WITH_REVISIONS_OF_DELETES
    return _kills_after("compact", run) if is_suited else 0


def _requests_with_watches(run: PreparedRun) -> float:
    return _requests(run) if run.options.workload == "watch" else 0


def _racing_requests(run: PreparedRun) -> float:
    return _requests(run) if (run.options.rate or 0) >= _RACING_RATE_MIN else 0


def _requests_with_stalled_checkpoints(run: PreparedRun) -> float:
    is_suited = run.options.maintenance and _count(run, "stall-threads", "stall-locks")
    return _requests(run) if is_suited else 0


def _restarts_around_elections(run: PreparedRun) -> float:
    return _seconds_of(run, "kill-all", "kill-voters", "kill-new-leaders")


def _storage_trials(run: PreparedRun) -> float:
    return _count(run, *_STORAGE_DRILLS)


def _bulk_writes(run: PreparedRun) -> float:
    return (run.options.drill_writes or 0) if _count(run, "kill-after-bulk") else 0


OPPORTUNITIES: Final = (
    Opportunity("etcd-13766", "kills during stalls", _kills_during_stalls),
    Opportunity("etcd-14370", "aimed crashes of a single node", _crashes_of_single_node),
    Opportunity("etcd-14685", "kills after a defragmentation", _kills_after_defragmentation),
    Opportunity(
        "etcd-14685", "seconds of crashes among defragmentations", _crashes_among_defragmentations
    ),
    Opportunity("etcd-15271", "outages under watches", _outages_under_watches),
    Opportunity("etcd-17780", "kills after a compaction in batches", _kills_after_compaction),
    Opportunity("etcd-18089", "requests with watches", _requests_with_watches),
    Opportunity("nats-4320", "racing requests", _racing_requests),
    Opportunity("pysyncobj-201", "seconds of kills around elections", _restarts_around_elections),
    Opportunity("postgres-write-skew", "racing requests", _racing_requests),
    Opportunity(
        "sqlite-wal-reset", "requests with stalled checkpoints", _requests_with_stalled_checkpoints
    ),
    Opportunity("pgstore-fsync", "trials of storage drills", _storage_trials),
    Opportunity("rocksdb-11782", "trials of storage drills", _storage_trials),
    Opportunity("leveldb-320", "bulk writes", _bulk_writes),
)


def opportunities_of(test: str) -> list[Opportunity]:
    """Return the opportunities for the bugs of one of the catalogue's `TESTS`."""
    return [way for way in OPPORTUNITIES if way.bug.partition("-")[0] == test]
