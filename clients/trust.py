"""Configure TLS for clients from one file, either for one client or for a whole block.

open_client(tls="alice.pem")            that client only
with speaking_tls("alice.pem"): ...     the default for all clients; gong's commands use this
"""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from pathlib import Path
from typing import Final

import trio

from gong.clients.attempt_timeout import AttemptTimeout
from gong.node.tls.credentials import Credentials, Files


class Trust(Credentials):
    """The CA that a client trusts and the certificate that it presents, loaded from one file."""

    def __init__(self, file: str | Path | Files) -> None:
        """Load `file`: an optional client certificate and key, then the CA. Raises ConfigError."""
        super().__init__(file if isinstance(file, Files) else Files(Path(file)))
        self._timeout = AttemptTimeout()

    async def handshake(self, stream: trio.SocketStream, cluster: str) -> trio.abc.Stream:
        """Perform the handshake as `call` does. Also raises TooSlowError if the peer is silent."""
        began = trio.current_time()
        try:
            secure = await self.call(stream, cluster=cluster, timeout_s=self._timeout.seconds)
        except trio.TooSlowError:
            self._timeout.no_answer()
            raise
        self._timeout.answered(trio.current_time() - began)
        return secure


_DEFAULT_TRUST: Final[ContextVar[Trust | None]] = ContextVar("tls", default=None)


def usual_trust() -> Trust | None:
    """Return the default that `speaking_tls` set, or None if TLS is not in use."""
    return _DEFAULT_TRUST.get()


@contextmanager
def speaking_tls(file: str | Path) -> Iterator[None]:
    """Make clients use TLS in this block and in the tasks that it starts. Raises ConfigError."""
    token = _DEFAULT_TRUST.set(Trust(file))
    try:
        yield
    finally:
        _DEFAULT_TRUST.reset(token)
