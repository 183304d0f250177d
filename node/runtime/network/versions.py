"""Refuse the replicas of a version before 0.10.0, and name the upgrade step.

   an unmarked handshake ──▶ replica ── StatusRequest ──▶ the peer's client port
                                     ◀── StatusReply: its version ──

Later versions mark both ends of a link, with a flag in the preface and with `RecentAffiliation`, and are not
asked. The handshake of 0.10.0 equals that of its predecessors, so only its status tells it from them.
"""

from typing import Final

import trio

from gong.node.errors import WireError, WrongPeer
from gong.node.runtime.logs import logger
from gong.node.runtime.network.peer_probe import ask_status
from gong.node.tls.credentials import Credentials
from gong.node.types import Address, ReplicaInfo
from gong.node.wire.messages import is_too_old, too_old

_log = logger("peers")

_TIMEOUT_S: Final = 3.0
_PAUSE_S: Final = 0.05
"""A replica opens its links shortly before its client port, so the request is repeated."""


class VersionCheck:
    """Asks one peer for its version."""

    def __init__(self, peer: ReplicaInfo, cluster: str, credentials: Credentials | None) -> None:
        self._peer = peer
        self._cluster = cluster
        self._credentials = credentials
        self._is_unreachable = False

    async def require(self) -> None:
        """Raise WrongPeer if the peer is too old, or has to be asked again later."""
        if self._is_unreachable:
            return
        peer = self._peer
        with trio.move_on_after(_TIMEOUT_S):
            if is_too_old(await self._ask_until_told()):
                raise WrongPeer(too_old(peer.replica))
            return
        unknown = f"replica {peer.replica} has not reported its version at {peer.client_address}"
        if peer.client_address == peer.peer_address:
            raise WrongPeer(unknown)
        # A firewall before the client ports must not prevent a rolling upgrade from 0.10.0. The
        # members of an object, whose older versions cannot execute today's log, have only one port.
        self._is_unreachable = True
        _log.warning("%s; it must run 0.10.0 or later", unknown)

    async def _ask_until_told(self) -> str:
        address = Address.parse(self._peer.client_address)
        while True:
            try:
                status = await ask_status(address, self._cluster, self._credentials)
            except (OSError, trio.BrokenResourceError, WireError) as error:
                _log.debug("no status from %s: %s", address, error)
            else:
                if status.replica == self._peer.replica and status.version:
                    return status.version
            await trio.sleep(_PAUSE_S)
