"""Mutants that mishandle misdirected requests, expired sessions and large responses."""

from gong.clients import Indeterminate
from gong.clients.refusals import problem_of
from gong.clients.session import Session, ShardClient
from gong.node.runtime.network.screening import Screen
from gong.node.types import RequestNumber
from gong.node.wire.messages import Expired


class TakesAnyKey(Screen):
    """Accepts the keys of all shards."""

    def misdirection(self, operation: bytes) -> str:
        """Find nothing wrong."""
        return ""


class ExpectsSmallResponses(Screen):
    """Reserves no room for responses, so that all reads of a burst are answered at once."""

    def response_bytes(self, operation: bytes, ahead_bytes: int = 0) -> int:
        """Expect nothing."""
        return 0


class RepeatsInNewSession(ShardClient):
    """Repeats a request whose session has expired, although an earlier attempt was not refused."""

    async def _execute_in(self, session: Session, body: bytes, deadline: float) -> bytes:
        try:
            return await super()._execute_in(session, body, deadline)
        except Indeterminate as error:
            expired = Expired(session.name, RequestNumber(1))
            if problem_of(expired, body) not in str(error):
                raise
        return await self._execute_in(await self._open_session(deadline), body, deadline)
