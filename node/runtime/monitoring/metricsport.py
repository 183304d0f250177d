"""Serve the metrics port: HTTP pages for Prometheus, load balancers and supervisors.

    /metrics   all metrics
    /health    200 if the replica responds
    /ready     200 if it is ready; otherwise 503 with the reason

h11 implements HTTP, and this module adds the I/O, a timeout and a connection limit. Each connection
carries one request. The handler runs on the replica's only thread, so the state cannot change while
it is read. A page costs about a millisecond.
"""

from collections.abc import Callable
from typing import Final, Protocol

import h11
import trio

from gong.node.nonblocking import descriptor_of
from gong.node.runtime.descriptors import links_below
from gong.node.runtime.monitoring.health import told
from gong.node.types import ReplicaId

CONTENT_TYPE: Final = "text/plain; version=0.0.4; charset=utf-8"
JSON_TYPE: Final = "application/json"
PATH: Final = b"/metrics"
HEALTH_PATH: Final = b"/health"
READY_PATH: Final = b"/ready"
TIMEOUT_S: Final = 10.0
"""The timeout for a whole scrape, from accepting the connection to closing it."""
SCRAPES_MAX: Final = 16
"""The limit on concurrent scrapes. Prometheus makes one at a time, and any excess waits."""
_CHUNK_BYTES: Final = 16 * 1024
_NOT_HTTP: Final = b"HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Length: 0\r\n\r\n"


class Page(Protocol):
    """The source of the /metrics page."""

    def text(self) -> bytes:
        """Return the current contents."""


class NoMetrics:
    """The metrics page of a replica that is not serving."""

    def text(self) -> bytes:
        """Return an empty page."""
        return b""


class MetricsPort:
    """Serves its pages until it is cancelled."""

    def __init__(
        self,
        page: Page,
        *,
        replica: ReplicaId,
        obstacle: Callable[[], str],
        has_diverged: bool = False,
    ) -> None:
        """`obstacle` returns the reason why `replica` is not ready, or an empty string.

        `has_diverged` says that the reason is a diverged state.
        """
        self._has_diverged = has_diverged
        self._page = page
        self._replica = replica
        self._obstacle = obstacle
        self._scrapes = trio.CapacityLimiter(SCRAPES_MAX)

    async def serve(self, stream: trio.abc.Stream) -> None:
        """Answer one request and close `stream`. Invalid input affects only this connection."""
        async with stream:
            if (descriptor_of(stream) or 0) >= links_below():
                return  # scrapes may use the links' reserve, but not that of the files
            with trio.move_on_after(TIMEOUT_S):
                async with self._scrapes:
                    try:
                        await self._answer(stream, h11.Connection(h11.SERVER))
                    except h11.RemoteProtocolError:
                        await _send_quietly(stream, _NOT_HTTP)
                    except trio.BrokenResourceError, trio.ClosedResourceError:
                        return  # the client left before it received the page

    async def _answer(self, stream: trio.abc.Stream, http: h11.Connection) -> None:
        request = None
        while True:
            event = http.next_event()
            if event is h11.NEED_DATA:
                http.receive_data(bytes(await stream.receive_some(_CHUNK_BYTES)))
            elif isinstance(event, h11.Request):
                request = event
            elif isinstance(event, h11.EndOfMessage):
                break
            elif isinstance(event, h11.ConnectionClosed):
                return
        assert request is not None
        status, kind, body = self._page_for(request)
        headers = [
            ("Content-Type", kind),
            ("Content-Length", str(len(body))),
            ("Connection", "close"),
        ]
        if request.method == b"HEAD":
            body = b""
        response = h11.Response(status_code=status, headers=headers)
        parts = response, h11.Data(data=body), h11.EndOfMessage()
        # With separate writes, a port that closes could leave a probe with only the headers.
        await stream.send_all(b"".join(http.send(part) or b"" for part in parts))

    def _page_for(self, request: h11.Request) -> tuple[int, str, bytes]:
        """Return the status code, content type and body."""
        if request.method not in (b"GET", b"HEAD"):
            return 405, CONTENT_TYPE, b"only GET and HEAD are allowed\n"
        path = request.target.partition(b"?")[0]
        if path in (HEALTH_PATH, READY_PATH):
            code, body = told(
                self._replica,
                self._obstacle(),
                asks_whether_ready=path == READY_PATH,
                has_diverged=self._has_diverged,
            )
            return code, JSON_TYPE, body
        if path != PATH:
            return 404, CONTENT_TYPE, b"not found; the pages are /metrics, /health and /ready\n"
        return 200, CONTENT_TYPE, self._page.text()


async def _send_quietly(stream: trio.abc.Stream, data: bytes) -> None:
    try:
        await stream.send_all(data)
    except trio.BrokenResourceError, trio.ClosedResourceError:
        return
