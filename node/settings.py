"""Define the optional tables of the configuration file: timing, TLS, snapshots and limits."""

from typing import Annotated, Final, Literal

import msgspec

from gong.node.delays import Milliseconds
from gong.node.wire.messages import COMMAND_BYTES_MAX, FRAME_BYTES_MAX

MIB: Final = 1024 * 1024

FileName = Annotated[str, msgspec.Meta(min_length=1, pattern=r"^[^\0]*$")]
"""The name of a file or directory, which cannot contain a zero byte."""


class Timing(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The timing of heartbeats, elections, batching and leases."""

    tick_ms: Annotated[int, msgspec.Meta(ge=1, le=10_000)] = 10
    """The length of a tick, which is the unit of the other settings."""
    election_timeout_ticks: Annotated[int, msgspec.Meta(ge=2, le=100_000)] = 30
    """A follower suspects a silent leader after a random time between one and two times this."""
    heartbeat_ticks: Annotated[int, msgspec.Meta(ge=1, le=100_000)] = 5
    """The interval between a leader's heartbeats, which is at most half the election timeout."""
    batch_wait_ticks: Annotated[int, msgspec.Meta(ge=0, le=100_000)] = 1
    """How long a command may wait for others to share its slot. Use 0 on a network where a message
    takes longer than a tick.
    """
    lease_ticks: Annotated[int, msgspec.Meta(ge=0, le=100_000)] = 0
    """If above 0, the leader serves gets under a lease of this length, without contacting a quorum.
    It is at most the election timeout.
    """
    clock_drift_percent: Annotated[int, msgspec.Meta(ge=0, le=50)] = 10
    """Leases are safe as long as no clock drifts by more than this."""
    delay_ms: Milliseconds = 0.0
    """An artificial delay, for measurements. It applies to every message to another replica, and to
    every message from or to a client.
    """


class Tls(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The TLS files, in PEM format and relative to the configuration file.

    In a file name, `{server}` stands for `replica-1`, `replica-2`, … or `master`.
    """

    certificate: FileName
    key: FileName | None = None
    """The private key. None means that it is in the certificate file."""
    authority: FileName | None = None
    """The trusted certificate authority. None means that it is in the certificate file."""
    clients: Literal["certificate", "tls", "any"] = "certificate"
    """Whether clients need a certificate, only TLS, or neither. Replicas need a certificate."""


class Snapshots(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """When a replica takes a snapshot and truncates its log. The first limit reached applies."""

    slots: Annotated[int, msgspec.Meta(ge=1)] = 200_000
    """Take a snapshot when this many slots have been executed since the last one."""
    journal_bytes: Annotated[int, msgspec.Meta(ge=1)] = 8 * 1024 * 1024
    """Take a snapshot when the journal has grown by this much, or by the size of the last snapshot
    if that is larger. This bounds what a restart has to execute again.
    """
    slots_kept: Annotated[int, msgspec.Meta(ge=0)] = 1024
    """The slots, up to one megabyte, that stay in the log although a snapshot covers them. They let
    a replica that lags slightly catch up without a snapshot.
    """


_Count = Annotated[int, msgspec.Meta(ge=1, le=1_000_000)]
_Bytes = Annotated[int, msgspec.Meta(ge=1, le=1 << 40)]
_Seconds = Annotated[int, msgspec.Meta(ge=1, le=86_400)]


class Limits(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Limits on the resources that clients may use on one replica; see docs/store/operating.md."""

    connections_max: _Count = 1024
    """Client connections. At the limit, the oldest one whose client has not yet sent its first
    message is closed to make room. If there is none, the new connection is closed with a reason.
    """
    requests_per_connection_max: _Count = 1024
    """Requests in flight on one connection. At the limit, the connection is not read."""
    requests_per_session_max: _Count = 1024
    """Requests in flight in one session, over all connections. More are refused as Overloaded."""
    requests_max: _Count = 16 * 1024
    """Requests in flight from all clients. More are refused as Overloaded."""
    request_bytes_max: _Bytes = 64 * MIB
    """The total size of all requests in flight and of their expected responses. More are refused as
    Overloaded, and a connection that has a sixteenth of this in flight or unread is not read.
    """
    command_bytes_max: Annotated[int, msgspec.Meta(ge=64, le=COMMAND_BYTES_MAX)] = COMMAND_BYTES_MAX
    """The size of one command: its key, its value and a few bytes. More is refused as TooLarge."""
    output_bytes_max: _Bytes = 16 * MIB
    """Unread responses of one client. Beyond this, its connection is not read."""
    output_total_bytes_max: _Bytes = 128 * MIB
    """Unread responses of all clients. Beyond this, the connection with the most is closed."""
    input_total_bytes_max: _Bytes = 64 * MIB
    """Incomplete messages from all clients. Beyond this, the connection with the most is closed."""
    peer_outbox_bytes_max: _Bytes = 16 * MIB
    """Messages queued for one peer. Beyond this, the oldest are dropped."""
    frame_timeout_s: _Seconds = 15
    """How long a message may take to arrive once it has begun."""
    read_timeout_s: _Seconds = 30
    """How long a client may go without reading while responses are queued for it."""

    def problem(self) -> str | None:
        """Return the reason why these limits are inconsistent, or None."""
        if self.output_bytes_max < FRAME_BYTES_MAX:
            return (
                f"output_bytes_max: {self.output_bytes_max} is less than the maximum size of one"
                f" frame ({FRAME_BYTES_MAX})"
            )
        if self.output_total_bytes_max < self.output_bytes_max:
            return (
                f"output_total_bytes_max: {self.output_total_bytes_max} is less than "
                f"output_bytes_max ({self.output_bytes_max})"
            )
        if self.input_total_bytes_max < 2 * self.command_bytes_max:
            return (
                f"input_total_bytes_max: {self.input_total_bytes_max} is less than twice"
                f" command_bytes_max ({self.command_bytes_max})"
            )
        if self.request_bytes_max < 16 * self.command_bytes_max:
            return (
                f"request_bytes_max: {self.request_bytes_max} is less than sixteen times "
                f"command_bytes_max ({self.command_bytes_max})"
            )
        return None
