"""The tunable settings of a core: its timeouts and size limits."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class Settings:
    """Timeouts in ticks, and limits on what one message and one leader may hold."""

    election_timeout_ticks: int = 30
    """The election timeout n. A follower starts a pre-vote after a silence chosen at random from
    [n, 2n), and supports no candidate for n ticks after it hears a leader. A leader steps down if
    it hears from less than a quorum for n ticks.
    """
    heartbeat_ticks: int = 5
    """The interval between heartbeats, and between retries of an unanswered request."""
    slots_in_flight_max: int = 32
    """The limit on open slots. Batching opens one per tick, so it suffices for slow links."""
    batch_wait_ticks: int = 1
    """How many ticks a command waits to share a slot with others, while another slot is open; 0
    disables the wait. A slot costs every replica a message, a write and an fsync, regardless of its
    contents.
    """
    batch_commands_max: int = 512
    batch_bytes_max: int = 256 * 1024
    """Keeps a batch far below the frame limit. A single command may exceed it."""
    pending_max: int = 16 * 1024
    """The limit on commands waiting for a slot; more are refused as OVERLOADED."""
    report_entries_max: int = 256
    """The limit on entries in one Promise or Learn. With `report_bytes_max`, it bounds the
    frame.
    """
    report_bytes_max: int = 1024 * 1024
    lease_ticks: int = 0
    """How long a follower supports no other candidate after it acknowledges a heartbeat; 0 disables
    leases. All members must agree on it. It may not exceed the election timeout, after which the
    follower may be needed for an election.
    """
    clock_drift_percent: int = 10
    """The bound that leases assume: no clock deviates from the true rate by more than this."""
    tick_ns: int = 10_000_000
    """The length of a tick, measured by the replica's own clock."""
    slots_ahead_max: int = 64 * 1024
    """How far beyond the end of its log an acceptor accepts, so that a slot number cannot determine
    how much memory is allocated. A replica that lags further catches up first.
    """

    def __post_init__(self) -> None:
        assert self.lease_ticks <= self.election_timeout_ticks, (
            "a grant outlasts the election timeout"
        )
        assert 0 <= self.clock_drift_percent < 100, self.clock_drift_percent

    chunk_bytes_max: int = 256 * 1024
    """The limit on snapshot bytes in one message. Larger chunks would delay heartbeats."""
    chunks_in_flight_max: int = 16
    """The limit on requested chunks. It allows 50 MB/s over a round trip of 80 ms, and takes a
    quarter of the queue for a peer.
    """
    log_slots_kept: int = 1024
    """How many slots stay in the log although a snapshot covers them, for peers that lag a
    little.
    """
    log_bytes_kept: int = 1024 * 1024
    """The limit on the size of those slots, which are rewritten whenever the log is truncated."""
