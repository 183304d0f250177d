"""Certificate, key and authority as they are on disk now. All TLS contexts are made here.

    each connection ──▶ contexts() ── has a file changed? ── read, tried out ──▶ new contexts
                                                └ damaged: a line in the log ──▶ those of before

Files are tried out by a handshake with themselves, in memory: what others would find wrong is found at the
start, and by the same code.
"""

import ssl
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass
from logging import getLogger
from pathlib import Path
from typing import Any, Final, Literal, NamedTuple

import trio

from gong.node.errors import ConfigError, NotTrusted
from gong.node.tls.mistakes import EXPIRED, NOT_YET_VALID, PURPOSE, reason
from gong.node.tls.names import contradiction, names_of
from gong.node.tls.stream import TlsStream
from gong.node.types import Address

_log = getLogger("gong.node.tls")

Serve = Callable[[Any], Awaitable[None]]
"""Serves one connection and closes it."""

AT_ONCE: Final = 4
"""Handshakes that a server begins in one turn of the scheduler, at a millisecond each: when a thousand clients come
at the same time, heartbeats must go on."""

HANDSHAKE_TIMEOUT_S: Final = 5.0
"""With a server that does not answer."""

_QUICK_WITH_ALL_GROUPS: Final = (3, 5)
"""Before that OpenSSL looks at all groups that there are in each handshake, which then costs four times as much.
From then on some of them withstand quantum computers."""

_ANY_TIME: Final = 0x200000
"""X509_V_FLAG_NO_CHECK_TIME: to read the dates of a certificate that is out of date."""


@dataclass(frozen=True, slots=True)
class Files:
    """In PEM. What is not named stands in the same file as the certificate."""

    certificate: Path
    key: Path | None = None
    authority: Path | None = None

    @property
    def key_file(self) -> Path:
        """Where the key is."""
        return self.key or self.certificate

    @property
    def authority_file(self) -> Path:
        """Where those are who sign certificates."""
        return self.authority or self.certificate


ClientsHave = Literal["certificate", "tls", "any"]
"""What a server asks of clients: see `settings.Tls`."""


class Contexts(NamedTuple):
    """Of one state of the files."""

    dialing: ssl.SSLContext
    peers: ssl.SSLContext | None = None
    """For those who must show a certificate."""
    guests: ssl.SSLContext | None = None
    """For those who may."""


class Credentials:
    """What a server or a client shows, and whom it believes."""

    def __init__(
        self,
        files: Files,
        *,
        cluster: str = "",
        server: str = "",
        clients: ClientsHave = "certificate",
    ) -> None:
        """`server` is whom the certificate must name; nobody for a client. Raises ConfigError."""
        self._clients = clients
        self._turns = trio.CapacityLimiter(AT_ONCE)
        self._files = files
        self._cluster = cluster
        self._server = server
        self._state = self._look()
        self._contexts = self._make()

    def behind_tls(self, serve: Serve, *, is_for_peers: bool = False) -> Serve:
        """`serve`, for connections that have just been accepted."""

        async def serve_inside(stream: trio.abc.Stream) -> None:
            _, peers, guests = self.contexts()
            needs_certificate = is_for_peers or self._clients == "certificate"
            context = peers if needs_certificate else guests
            assert context is not None, "a client accepts nobody"
            takes_plain = not is_for_peers and self._clients == "any"
            await serve(TlsStream(stream, context, turns=self._turns, takes_plain=takes_plain))

        return serve_inside

    async def call(
        self,
        stream: trio.SocketStream,
        *,
        cluster: str,
        server: str = "",
        timeout_s: float = HANDSHAKE_TIMEOUT_S,
    ) -> trio.abc.Stream:
        """`stream`, with `server` of `cluster` at the other end; closed when this raises anything.

        Without a `server` it is any of that cluster, without a `cluster` of any. Raises NotTrusted,
        BrokenResourceError, and TooSlowError when the other side is silent for `timeout_s`.
        """
        secure = TlsStream(stream, self.contexts().dialing, timeout_s=timeout_s)
        try:
            await secure.shake_hands()
            check_is(secure, cluster=cluster, server=server)
        except BaseException:
            await trio.aclose_forcefully(stream)
            raise
        return secure

    def contexts(self) -> Contexts:
        """For a new connection."""
        state = self._look()
        if state != self._state:
            self._state = state
            try:
                self._contexts = self._make()
            except ConfigError as error:
                _log.error("%s: the certificate from before stays in use", error)
            else:
                _log.info("%s: a new certificate is in use", self._files.certificate)
        return self._contexts

    def _look(self) -> tuple[object, ...]:
        """What changes whenever a file is written or replaced."""
        files = self._files.certificate, self._files.key_file, self._files.authority_file
        return tuple(map(_state_of, files))

    def _make(self) -> Contexts:
        """Read the files, and try them out; raises ConfigError."""
        files = self._files
        _check_holds(files.authority_file, "CERTIFICATE", "certificate of an authority")
        has_key = self._server or files.key or "PRIVATE KEY-----" in _text(files.certificate)
        dialing = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        # Whose a certificate is, is said by other names than addresses, and checked in `stream`.
        dialing.check_hostname = False
        self._fill(dialing, shows_certificate=bool(has_key))
        if has_key:
            self._try_out()
        if not self._server:
            return Contexts(dialing)
        return Contexts(
            dialing, self._accepting(ssl.CERT_REQUIRED), self._accepting(ssl.CERT_OPTIONAL)
        )

    def _accepting(self, asks: ssl.VerifyMode) -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.verify_mode = asks
        # It tells the client that its certificate was accepted: see `stream`. Nobody resumes anything.
        context.num_tickets = 1
        self._fill(context, shows_certificate=True)
        return context

    def _fill(self, context: ssl.SSLContext, *, shows_certificate: bool) -> None:
        files = self._files
        context.minimum_version = ssl.TLSVersion.TLSv1_3
        if ssl.OPENSSL_VERSION_INFO < _QUICK_WITH_ALL_GROUPS:
            with suppress(ssl.SSLError):  # early releases of Python 3.11 do not know the name
                context.set_ecdh_curve("X25519")
        try:
            context.load_verify_locations(cafile=files.authority_file)
        except (ssl.SSLError, OSError) as error:
            raise ConfigError(
                f"{files.authority_file}: no certificate of an authority: {error}"
            ) from error
        if not shows_certificate:
            return
        _check_holds(files.certificate, "CERTIFICATE", "certificate")
        _check_holds(files.key_file, "PRIVATE KEY", "private key")
        if "ENCRYPTED" in _text(files.key_file):
            raise ConfigError(
                f"{files.key_file}: the key has a passphrase, which nobody types at a restart: "
                "store it without one"
            )
        try:
            context.load_cert_chain(files.certificate, files.key_file, password="")
        except (ssl.SSLError, OSError) as error:
            if getattr(error, "reason", None) == "KEY_VALUES_MISMATCH":
                raise ConfigError(
                    f"{files.key_file}: the key does not fit the certificate in {files.certificate}"
                ) from error
            raise ConfigError(
                f"{files.certificate}, {files.key_file}: no certificate with its key: {error}"
            ) from error

    def _try_out(self) -> None:
        """Raises ConfigError when others would not accept the certificate."""
        file = self._files.certificate
        try:
            names = names_of(self._shown())
        except ssl.SSLCertVerificationError as error:
            raise ConfigError(f"{file}: {self._problem(error)}") from error
        if self._server and (
            problem := contradiction(names, cluster=self._cluster, server=self._server)
        ):
            raise ConfigError(f"{file}: {problem}")

    def _problem(self, error: ssl.SSLCertVerificationError) -> str:
        if error.verify_code in (EXPIRED, NOT_YET_VALID):
            dates = self._shown(_ANY_TIME)
            if error.verify_code == EXPIRED:
                return f"the certificate has expired: it was valid until {dates['notAfter']}"
            return f"the certificate is not valid yet: only from {dates['notBefore']}"
        if error.verify_code == PURPOSE:
            return (
                "the certificate is for servers or for clients alone (extended key usage), and a "
                "replica is both"
            )
        return f"{reason(error).replace('its', 'the', 1)} ({self._files.authority_file})"

    def _shown(self, flags: int = 0) -> dict[str, Any]:
        """The own certificate, as another one sees it who trusts the same authority; raises SSLError."""
        accepting, dialing = (
            self._accepting(ssl.CERT_REQUIRED),
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT),
        )
        dialing.check_hostname = False
        if not self._server:
            dialing.verify_mode = ssl.CERT_NONE  # a client's need not be good for a server
        self._fill(dialing, shows_certificate=True)
        for context in (accepting, dialing):
            context.verify_flags |= flags
        to_client, to_server = ssl.MemoryBIO(), ssl.MemoryBIO()
        client = dialing.wrap_bio(to_client, to_server)
        server = accepting.wrap_bio(to_server, to_client, server_side=True)
        for side in (client, server, client):
            try:
                side.do_handshake()
            except ssl.SSLWantReadError:
                continue
        server.do_handshake()
        return server.getpeercert() or {}


async def connect(
    address: Address, credentials: Credentials | None, *, cluster: str, server: str = ""
) -> trio.abc.Stream:
    """A connection to `server` of `cluster`, inside TLS if there are credentials; see `Credentials.call`.

    Raises OSError, too.
    """
    stream = await trio.open_tcp_stream(address.host, address.port)
    if credentials is None:
        return stream
    return await credentials.call(stream, cluster=cluster, server=server)


def check_is(stream: trio.abc.Stream, *, cluster: str, server: str = "") -> None:
    """Raises NotTrusted when TLS is spoken, and the certificate at the other end is not that of `server`."""
    if isinstance(stream, TlsStream) and (
        problem := contradiction(stream.names, cluster=cluster, server=server)
    ):
        raise NotTrusted(problem, stream.host)


def _state_of(file: Path) -> object:
    try:
        found = file.stat()
    except OSError as error:
        return error.errno
    return found.st_ino, found.st_size, found.st_mtime_ns


def _text(file: Path) -> str:
    try:
        return file.read_text("ascii", errors="replace")
    except OSError as error:
        raise ConfigError(f"{file}: cannot be read: {error.strerror}") from error


def _check_holds(file: Path, what: str, called: str) -> None:
    if f"{what}-----" not in _text(file):
        raise ConfigError(f"{file}: holds no {called} in PEM")
