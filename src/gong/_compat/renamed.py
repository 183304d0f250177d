"""Names within modules that have been renamed or removed since the first release."""

from typing import Final

RENAMED: Final = {
    "checker.linearizability.specialized.collections.exact_search": {
        "EqualItems": "ExactCollectionSearch",
    },
    "checker.linearizability.specialized.collections.greedy_matching": {
        "RepeatedItems": "GreedyDuplicateMatching",
    },
    "checker.linearizability.specialized.collections.unknown_removals": {
        "Shelf": "CollectionState", "QueueShelf": "QueueState", "StackShelf": "StackState",
        "PriorityShelf": "PriorityQueueState",
    },
    "checker.linearizability.key_engine": {"misfit": "invalid_operation"},
    "checker.input.arguments": {"refuse_strangers": "validate_arguments"},
    "checker.input.encoding_mismatch": {"Disguises": "EncodingMismatches"},
    "checker.input.scope": {"Commentators": "NonClientProcesses"},
    "checker.input.suspect_answers": {
        "refuse_riddles": "reject_ambiguous_results", "refuse_signs": "reject_sentinel_values",
    },
    "checker.sequential": {
        "flaw": "validate_order",
        "with_weaker_orders": "checker.follow_up.weaker_orders:with_weaker_orders",
    },
    "checker.sequential.witness": {"flaw": "validate_order"},
    "checker.linearizability.shrink.recheck": {"Guilty": "Violation"},
    "checker.linearizability.witness": {"flaw": "validate_order"},
    "checker.linearizability.search.coupled_keys": {"Whole": "CoupledKeys"},
    "checker.linearizability.per_key.parallel": {"spread": "check_in_parallel"},
    "checker.linearizability.search.reachability": {
        "Outlook": "Reachability", "outlook_of": "reachability_of",
    },
    "checker.linearizability.streaming.one_object": {"Lane": "OneObject"},
    "checker.linearizability.streaming.suspect_answers": {"Riddles": "StreamValidator"},
    "clients.failover_connection": {"Caller": "FailoverConnection", "NoHelp": "ReplicaUnavailable"},
    "clients.session": {"ATTEMPT_TIMEOUT_S": "clients.attempt_timeout:ATTEMPT_TIMEOUT_S"},
    "clients.shard_connection": {"Lane": "ShardConnection"},
    "harness.cluster": {
        name: f"harness.store.cluster:{name}"
        for name in (
            "START_TIMEOUT_S", "STOP_TIMEOUT_S", "LocalCluster", "Server", "StartError",
            "open_cluster",
        )
    },
    "harness.store.simulation.campaigns.finished_seeds": {
        "Book": "FinishedSeeds", "BookError": "FinishedSeedsError",
    },
    "harness.store.simulation.cores.pending_requests": {"Errand": "PendingRequest"},
    "harness.store.simulation.cores.session_clients": {"SessionOffice": "SessionClients"},
    "harness.store.simulation.cores.simulated_clients": {
        "Customer": "SimulatedClient", "Office": "SimulatedClients",
    },
    "harness.store.simulation.simulators": {
        "FLOORS": "SIMULATORS",
        "Floor": "Simulator",
        "UnknownFloor": "UnknownSimulator",
        "find_floor": "find_simulator",
    },
    "harness.store.simulation.faults.leaders": {
        "Floor": "SimulatedCluster", "Usurpers": "LeaderFaults",
    },
    "harness.store.simulation.replicas.probes": {"Windows": "Probes"},
    "harness.store.simulation.replicas.session_clients": {"SessionOffice": "SessionClients"},
    "harness.store.simulation.replicas.simulated_clients": {"Office": "SimulatedClients"},
    "harness.store.simulation.worlds.small_limits": {"patience_of": "limits_of"},
    "harness.store.simulation.worlds.world": {
        "US": "harness.simulation.programs.rates:US",
        "healthy": "harness.simulation.programs.rates:healthy",
    },
    "history.analysis": {"Window": "Outage"},
    "history.pairing": {"READS": "history.operation:READS"},
    "node.protocols.mdl": {"PEER_CODEC": "MDL.peer_codec", "RECORD_CODEC": "MDL.record_codec"},
    "node.core.mdl": {"Patience": "Limits"},
    "node.core.mdl.messages": {
        "Reigning": "TermBegan", "Stamped": "StampsReply", "WhichStamps": "StampsRequest",
    },
    "node.core.mdl.pending_operations": {
        "Inquiry": "PendingStampsRequest", "Office": "PendingOperations",
    },
    "node.core.mdl.settings": {"Patience": "Limits"},
    "node.core.multipaxos.messages": {
        "HandOver": "TransferLeadership", "Heard": "HeartbeatReply", "Probe": "PreVote",
        "Standing": "RejoinReply", "Willing": "PreVoteReply",
    },
    "node.core.multipaxos.snapshots": {"Shelf": "SnapshotStore"},
    "checker.linearizability.search": {
        old: f"checker.linearizability.search.wing_gong:{new}"
        for old, new in {
            "Failures": "Failures", "Found": "SearchAccepted", "Stopped": "SearchStopped",
            "Stuck": "SearchStuck", "moves": "moves", "search": "search",
        }.items()
    },
    "checker.explain.wording": {
        "FOREVER": "checker.linearizability.specialized.ranks:FOREVER",
        "end": "checker.linearizability.specialized.ranks:end",
        "misfit": "checker.linearizability.key_engine:invalid_operation",
        "precedence": "checker.explain.findings:precedence",
        "refuted": "checker.linearizability.key_engine:refuted",
    },
    "harness.store.bench.runner": {"FIRST_LEADER_PATIENCE_S": "FIRST_LEADER_TIMEOUT_S"},
    "harness.faults.actions.process": {"ELECTION_PATIENCE_S": "ELECTION_TIMEOUT_S"},
    "harness.faults": {
        "Toll": "FaultStats",
        **{
            name: f"_compat.old_nemeses:{name}"
            for name in (
                "AIM_AT_LEADERS", "NEEDS", "NEMESES", "Break", "Duplicate", "KillAll", "KillLeader",
                "KillOne", "Links", "Lose", "PauseLeader", "PauseOne", "Reorder", "Slow",
                "partition",
            )
        },
    },
    "harness.faults.interface": {"Crowd": "ClientBarrier", "Toll": "FaultStats"},
    "harness.run.system_under_test": {
        "Opener": "SystemFactory", "Surroundings": "RunContext", "Tested": "SystemUnderTest",
    },
    "harness.store": {"RunDirectory": "harness.run.stored.directory:RunDirectory"},
    "harness.store.simulation.campaigns.pool": {
        name: f"harness.concurrency.futures:{name}"
        for name in ("first_done", "processors", "result_of")
    },
    "harness.store.placement": {"SPREAD_PATIENCE_S": "SPREAD_TIMEOUT_S"},
    "harness.run.runner": {
        "FIRST_LEADER_PATIENCE_S": "harness.store.system:FIRST_LEADER_TIMEOUT_S",
        "HEAL_PATIENCE_S": "harness.store.system:HEAL_TIMEOUT_S",
        **{
            name: f"harness.store.system:{name}"
            for name in (
                "FINAL_READ_TIMEOUT_S", "FIRST_LEADER_TIMEOUT_S", "HEAL_TIMEOUT_S",
                "OPERATION_TIMEOUT_S", "SESSION_OPERATION_TIMEOUT_S",
            )
        },
    },
    "node.core.multipaxos.leader": {"COMPANY_MAX": "node.core.batching:BATCH_WAIT_MAX"},
    "node.core.multipaxos.lost_disk": {"Amnesia": "LostDisk"},
    "node.core.multipaxos.membership": {
        "MEMBERS_MAX": "node.core.multipaxos.reconfiguration:MEMBERS_MAX",
        "obstacle": "node.core.multipaxos.reconfiguration:obstacle",
    },
    "node.readers": {"COMPANY_WAIT_S": "BATCH_WAIT_S"},
    "node.runtime.network.clientport": {
        "FIRST_CREDIT": "node.runtime.network.replies:FIRST_CREDIT",
    },
    "node.runtime.monitoring.metricsport": {"PATIENCE_S": "TIMEOUT_S"},
    "node.runtime.bootstrap.newcomer": {"PATIENCE_S": "TIMEOUT_S"},
    "node.dispatch": {"NO_REIGN": "NO_TERM", "Reign": "Term"},
    "node.core.multipaxos.election_backoff": {"Allowance": "ElectionBackoff"},
}  # fmt: skip
"""For each module, its old names and their replacements; `module:name` is in another module."""

_REPLICA: Final = "use gong.node.core.multipaxos.MultiPaxos, which contains all parts of a replica"
_MDL_REPLICA: Final = "use gong.node.core.mdl.Mdl, which contains all parts of a replica"
_WORDING: Final = "gong.checker.explain.wording now builds the whole explanation"
_BUCKETS: Final = "group operations by `return_time` and call `latency` on each group"

GONE: Final = {
    "checker.linearizability.search.causes.name_operation": _WORDING,
    "checker.sequential.dead_ends.name_operation": _WORDING,
    "checker.explain.wording.on_key": _WORDING,
    "checker.linearizability.specialized.collections.lifetimes.words_of_cover": _WORDING,
    "history.columns.HAS_OBJECT": "columns now store objects like any other value",
    "history.formats.jepsen.keyed": "gong.load now detects keyed histories itself",
    "node.core.multipaxos.election.Elector": _REPLICA,
    "node.core.multipaxos.leader.Change": _REPLICA,
    "node.core.multipaxos.leader.Handover": _REPLICA,
    "node.core.multipaxos.leader.Proposer": _REPLICA,
    "node.core.multipaxos.leader.Reader": _REPLICA,
    "node.core.multipaxos.leadership_transfer.Abdicator": _REPLICA,
    "node.core.multipaxos.lost_disk.Rejoining": _REPLICA,
    "node.core.multipaxos.membership.Reconfigurer": _REPLICA,
    "node.core.multipaxos.pre_vote.Canvass": _REPLICA,
    "node.core.multipaxos.replica.Member": _REPLICA,
    "node.core.multipaxos.replica.chosen": _REPLICA,
    "node.runtime.replica.Serve": "use Callable[[trio.abc.Stream], Awaitable[None]]",
    "checker.linearizability.specialized.toggles.Words": _WORDING,
    "checker.sequential.dead_ends.KEPT": _WORDING,
    "harness.store.simulation.faults.leaders.ShardFloor": (
        "it is now part of gong.harness.store.simulation.cluster.SimulatedCluster"
    ),
    "node.core.mdl.queries.Questioned": _MDL_REPLICA,
    "node.core.mdl.shards.Layer": _MDL_REPLICA,
    "history.analysis.LatencyBucket": _BUCKETS,
    "history.analysis.latency_buckets": _BUCKETS,
    "node.dispatch.ShardId": "use int",
    "node.runtime.replica.STORAGE_QUEUE": "use gong.node.runtime.persistence.storage.QUEUE_MAX",
}
"""Names that were removed, and what to use instead."""
