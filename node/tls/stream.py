"""A TLS stream that, like a plain one, sends and receives without waiting whenever it can.

    send_now, send_all ── encrypted ──▶ transport_stream ──▶ receive_some, or `Readers` and open()

Trio's `SSLStream` takes a turn of the scheduler for each piece, which here costs more than the
cipher. In this module, "sealed" means encrypted and "opened" means decrypted.

**Waiting for acceptance.** In TLS 1.3, a client finishes its handshake before the server has
examined the client's certificate. The client therefore waits for the ticket that the server sends
once it has accepted the certificate. A rejection then fails the connection attempt instead of the
first request, whose outcome would be unknown.

The end of a connection is not authenticated with `close_notify`. Frames carry their own length, and
an attacker that could forge the end could just as well cut the connection.
"""

import math
import ssl
from typing import Final

import trio

from gong.node.errors import NotTrusted
from gong.node.nonblocking import descriptor_of, has_left, receive_some, send_now
from gong.node.tls.mistakes import NOT_INSIDE, WITHOUT_TLS, reason
from gong.node.tls.names import names_of

CHUNK_BYTES: Final = 64 * 1024
RECORD_BYTES: Final = 16 * 1024
"""The most that is encrypted as one TLS record."""

_HANDSHAKE: Final = 0x16
_ALERT: Final = 0x15
"""A TLS connection starts with one of these two record types."""


class TlsStream(trio.abc.Stream):
    """A TLS stream that performs its handshake on first use.

    One task may send while another receives.
    """

    def __init__(
        self,
        transport_stream: trio.abc.Stream,
        context: ssl.SSLContext,
        *,
        turns: trio.CapacityLimiter | None = None,
        takes_plain: bool = False,
        timeout_s: float = math.inf,
    ) -> None:
        """Wrap `transport_stream`, and take ownership of it.

        A server passes `turns`, which all its connections share. With `takes_plain`, connections
        without TLS are served too. `timeout_s` limits how long the other side may be silent during
        the handshake.
        """
        self._timeout_s = timeout_s
        is_server = turns is not None
        self._turns = turns
        self.transport_stream = transport_stream
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_side=is_server)
        self._is_server = is_server
        self._takes_plain = takes_plain
        self._has_begun = False
        self._has_answered = False
        self._is_ready = False
        self._is_plain = False
        self._is_sending = False
        self._sealed = b""
        """Encrypted bytes that the operating system has not accepted yet."""
        self._ahead = 0
        """How many bytes of the next send have already been encrypted; see `send_now`."""
        self._opened = b""
        """Decrypted bytes that have not been returned to the caller yet."""
        self._postponed: Exception | None = None
        """The error that `peek` has met."""
        self.names: tuple[str, ...] = ()
        """The names in the other end's certificate, once the handshake is complete."""
        self.has_ended = False
        """Nothing more will be received."""

    @property
    def descriptor(self) -> int | None:
        """The connection's file descriptor (see `node/nonblocking.py`)."""
        return descriptor_of(self.transport_stream)

    async def shake_hands(self) -> None:
        """Perform the handshake and verify the certificates. Raises NotTrusted."""
        if self._is_ready:
            return
        if self._has_begun:  # another task started the handshake, or it failed
            raise trio.BrokenResourceError("the TLS handshake has failed or is not complete")
        self._has_begun = True
        is_first = True
        while not await self._take_step():
            sealed = await self._receive_sealed()
            if is_first and not self._speaks_tls(sealed):
                return
            is_first = False
            self._incoming.write(sealed)
        self.names = names_of(self._tls.getpeercert())
        while not self._is_server and not self._is_accepted:
            self._opened = self.open(await self._receive_sealed())
        self._is_ready = True

    @property
    def _is_accepted(self) -> bool:
        session = self._tls.session
        return bool(self._opened) or (session is not None and session.has_ticket)

    async def _take_step(self) -> bool:
        """Perform one step of the handshake, and return whether it is complete.

        A server waits for its turn before the first step, and takes it only if the other side is
        still connected. Handshakes that have already started do not wait.
        """
        if self._turns is None or self._has_answered or not self._incoming.pending:
            return await self._has_shaken()
        async with self._turns:
            if has_left(self.transport_stream):
                raise trio.BrokenResourceError("the other side left before its TLS handshake began")
            self._has_answered = True
            return await self._has_shaken()

    async def _has_shaken(self) -> bool:
        failure = None
        is_done = False
        try:
            self._tls.do_handshake()
            is_done = True
        except ssl.SSLWantReadError:
            pass
        except ssl.SSLError as error:
            failure = self._failure(error)
            failure.__cause__ = error
        try:
            await self._send_sealed()  # this also sends the alert that explains a failure
        except trio.BrokenResourceError, trio.ClosedResourceError:
            if failure is None:
                raise
        if failure is not None:
            raise failure
        return is_done

    async def _receive_sealed(self) -> bytes:
        sealed = None
        # Only the receive is in this scope, so data that arrived while this process was busy counts
        # as on time.
        with trio.move_on_after(self._timeout_s):
            sealed = await receive_some(self.transport_stream, CHUNK_BYTES)
        if sealed is None:
            raise trio.TooSlowError(f"no TLS handshake within {self._timeout_s:g} s")
        if not sealed:
            raise trio.BrokenResourceError("the other side closed the connection")
        return sealed

    def _speaks_tls(self, data: bytes) -> bool:
        """Whether `data` starts a TLS connection.

        If it does not, the stream continues in plain text, so that the other side can be told why.
        Raises NotTrusted unless plain connections are allowed.
        """
        if data[0] in (_HANDSHAKE, _ALERT):
            return True
        self._is_plain = self._is_ready = True
        self._opened = data
        if not self._takes_plain:
            raise NotTrusted(WITHOUT_TLS if self._is_server else NOT_INSIDE, self.host)
        return False

    @property
    def host(self) -> str:
        """The host at the other end, for log messages."""
        if not isinstance(self.transport_stream, trio.SocketStream):
            return ""
        try:
            address = self.transport_stream.socket.getpeername()
        except OSError:
            return ""
        return str(address[0]) if isinstance(address, tuple) else ""

    def _failure(self, error: ssl.SSLError) -> NotTrusted:
        return NotTrusted(reason(error), self.host)

    # ── Receiving ────────────────────────────────────────────────────────────────────────────

    async def peek(self) -> bytes:
        """Return what the next `receive_some` will return, or nothing if it will raise an error."""
        try:
            self._opened = await self.receive_some()
        except (NotTrusted, trio.BrokenResourceError) as error:
            self._postponed = error
            return b""
        return self._opened

    async def receive_some(self, max_bytes: int | None = None) -> bytes:
        """Return at least one byte, or an empty result at the end of the stream."""
        if self._postponed is not None:
            raise self._postponed
        await self.shake_hands()
        if self._opened:
            await trio.lowlevel.checkpoint()
        while not (self._opened or self.has_ended):
            sealed = await receive_some(self.transport_stream, CHUNK_BYTES)
            if sealed:
                self._opened = self.open(sealed)
            else:
                self.has_ended = True
        data = self._opened[:max_bytes]
        self._opened = self._opened[len(data) :]
        return data

    def open(self, sealed: bytes) -> bytes:
        """Decrypt the newly received `sealed`. The result may be empty. Raises NotTrusted."""
        opened, self._opened = self._opened, b""
        if self._is_plain:
            return opened + sealed
        self._incoming.write(sealed)
        while self._incoming.pending or self._tls.pending():
            try:
                data = self._tls.read(CHUNK_BYTES)
            except ssl.SSLWantReadError:
                break
            except ssl.SSLError as error:
                raise self._failure(error) from error
            if not data:
                self.has_ended = True
                break
            opened += data
        if self._outgoing.pending and not self._is_sending:
            self._push()  # TLS has a protocol message of its own to send
        return opened

    # ── Sending ──────────────────────────────────────────────────────────────────────────────

    def send_now(self, data: bytes) -> int:
        """Send what can be sent without waiting, and return its length (`node/nonblocking.py`).

        Once bytes are encrypted, they must be sent unchanged. If the operating system does not
        accept them all, the last byte is reported as unsent. The caller then comes back with that
        byte, followed by the rest of its data.
        """
        if self._is_plain:
            return send_now(self.transport_stream, data)
        if not self._is_ready or len(data) < 2 or not self._push():
            return 0
        done, self._ahead = self._ahead, 0
        with memoryview(data) as view:
            while done < len(view):
                try:
                    done += self._tls.write(view[done : done + RECORD_BYTES])
                except ssl.SSLError:
                    return 0  # `send_all` will report the error
                if not self._push():
                    self._ahead = 1
                    return done - 1
        return done

    async def send_all(self, data: bytes | bytearray | memoryview) -> None:
        """Send everything."""
        await self.shake_hands()
        if self._is_plain:
            await self.transport_stream.send_all(data)
            return
        self._is_sending = True
        done, self._ahead = self._ahead, 0
        with memoryview(data) as view:
            for start in range(done, len(view), CHUNK_BYTES):
                try:
                    self._tls.write(view[start : start + CHUNK_BYTES])
                except ssl.SSLError as error:
                    raise trio.BrokenResourceError(reason(error)) from error
                await self._send_sealed()
        await self._send_sealed()
        self._is_sending = False

    def _push(self) -> bool:
        """Send the encrypted bytes without waiting. Return whether all of them were accepted."""
        self._sealed += self._outgoing.read()
        if self._sealed:
            self._sealed = self._sealed[send_now(self.transport_stream, self._sealed) :]
        return not self._sealed

    async def _send_sealed(self) -> None:
        while self._sealed or self._outgoing.pending:
            sealed, self._sealed = self._sealed + self._outgoing.read(), b""
            await self.transport_stream.send_all(sealed)

    async def wait_send_all_might_not_block(self) -> None:
        """Wait until there is room."""
        await self.transport_stream.wait_send_all_might_not_block()

    async def aclose(self) -> None:
        """Close the connection."""
        await self.transport_stream.aclose()
