"""Build all TLS contexts from the certificate, key and authority files that are on disk now.

    each connection ──▶ contexts() ── has a file changed? ── read, tested ──▶ new contexts
                                                          └ invalid: logged ──▶ the old contexts

The files are tested by an in-memory handshake with themselves. Any problem that a peer would find
is therefore found at startup, and by the same code.
"""

import ssl
from collections.abc import Awaitable, Callable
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
"""The number of handshakes that a server starts in one turn of the scheduler. Each takes a
millisecond, and heartbeats must continue when a thousand clients connect at the same time.
"""

HANDSHAKE_TIMEOUT_S: Final = 5.0
"""How long a client waits for a silent server during the handshake."""

_QUICK_WITH_ALL_GROUPS: Final = (3, 5)
"""Older versions of OpenSSL examine every key exchange group in each handshake, which makes it four
times as expensive. From this version on, some of the groups are post-quantum.
"""

_ANY_TIME: Final = 0x200000
"""X509_V_FLAG_NO_CHECK_TIME, used to read the dates of a certificate that is not valid now."""


@dataclass(frozen=True, slots=True)
class Files:
    """The paths of PEM files. The key and the authority default to the certificate's file."""

    certificate: Path
    key: Path | None = None
    authority: Path | None = None

    @property
    def key_file(self) -> Path:
        """The file that contains the private key."""
        return self.key or self.certificate

    @property
    def authority_file(self) -> Path:
        """The file that contains the trusted certificate authorities."""
        return self.authority or self.certificate


ClientsHave = Literal["certificate", "tls", "any"]
"""What a server requires of clients: see `settings.Tls`."""


class Contexts(NamedTuple):
    """The TLS contexts built from one version of the files."""

    dialing: ssl.SSLContext
    peers: ssl.SSLContext | None = None
    """Accepts connections that must present a certificate."""
    guests: ssl.SSLContext | None = None
    """Accepts connections for which a certificate is optional."""


class Credentials:
    """The certificate that a server or client presents, and the authorities that it trusts."""

    def __init__(
        self,
        files: Files,
        *,
        cluster: str = "",
        server: str = "",
        clients: ClientsHave = "certificate",
    ) -> None:
        """`server` is the name that the certificate must have, or empty for a client.

        Raises ConfigError if the files are invalid.
        """
        self._clients = clients
        self._turns = trio.CapacityLimiter(AT_ONCE)
        self._files = files
        self._cluster = cluster
        self._server = server
        self._state = self._look()
        self._contexts = self._make()

    def behind_tls(self, serve: Serve, *, is_for_peers: bool = False) -> Serve:
        """Wrap `serve` so that it serves newly accepted connections inside TLS."""

        async def serve_inside(stream: trio.abc.Stream) -> None:
            _, peers, guests = self.contexts()
            needs_certificate = is_for_peers or self._clients == "certificate"
            context = peers if needs_certificate else guests
            assert context is not None, "a client does not accept connections"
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
        """Start TLS on `stream`, and verify that the other end is `server` of `cluster`.

        An empty `server` accepts any server of that cluster, and an empty `cluster` accepts any
        cluster. Raises NotTrusted, BrokenResourceError, or TooSlowError if the other side is silent
        for `timeout_s`. The stream is closed on any exception.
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
        """Return the contexts for a new connection, reloading the files if they have changed."""
        state = self._look()
        if state != self._state:
            self._state = state
            try:
                self._contexts = self._make()
            except ConfigError as error:
                _log.error("%s; the previous certificate remains in use", error)
            else:
                _log.info("%s: a new certificate is in use", self._files.certificate)
        return self._contexts

    def _look(self) -> tuple[object, ...]:
        """Return a value that changes whenever one of the files is written or replaced."""
        files = self._files.certificate, self._files.key_file, self._files.authority_file
        return tuple(map(_state_of, files))

    def _make(self) -> Contexts:
        """Read and test the files. Raises ConfigError."""
        files = self._files
        _check_holds(files.authority_file, "CERTIFICATE", "CA certificate")
        has_key = self._server or files.key or "PRIVATE KEY-----" in _text(files.certificate)
        dialing = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        # Certificates name replicas rather than addresses, so `check_is` verifies the name instead.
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
        # The ticket tells the client that its certificate was accepted (see `stream`). Sessions are
        # never resumed.
        context.num_tickets = 1
        self._fill(context, shows_certificate=True)
        return context

    def _fill(self, context: ssl.SSLContext, *, shows_certificate: bool) -> None:
        files = self._files
        context.minimum_version = ssl.TLSVersion.TLSv1_3
        if ssl.OPENSSL_VERSION_INFO < _QUICK_WITH_ALL_GROUPS:
            context.set_ecdh_curve("X25519")
        try:
            context.load_verify_locations(cafile=files.authority_file)
        except (ssl.SSLError, OSError) as error:
            raise ConfigError(
                f"{files.authority_file}: cannot load the CA certificate: {error}"
            ) from error
        if not shows_certificate:
            return
        _check_holds(files.certificate, "CERTIFICATE", "certificate")
        _check_holds(files.key_file, "PRIVATE KEY", "private key")
        if "ENCRYPTED" in _text(files.key_file):
            raise ConfigError(
                f"{files.key_file}: the key has a passphrase, which cannot be entered at a "
                "restart; store it without one"
            )
        try:
            context.load_cert_chain(files.certificate, files.key_file, password="")
        except (ssl.SSLError, OSError) as error:
            if getattr(error, "reason", None) == "KEY_VALUES_MISMATCH":
                raise ConfigError(
                    f"{files.key_file}: the key does not match the certificate in "
                    f"{files.certificate}"
                ) from error
            raise ConfigError(
                f"{files.certificate}, {files.key_file}: cannot load the certificate and key: "
                f"{error}"
            ) from error

    def _try_out(self) -> None:
        """Raise ConfigError if peers would not accept the certificate."""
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
            return f"the certificate is not valid yet: it is valid from {dates['notBefore']}"
        if error.verify_code == PURPOSE:
            return (
                "the certificate is valid only for servers or only for clients (extended key "
                "usage), but a replica is both"
            )
        return f"{reason(error).replace('its', 'the', 1)} ({self._files.authority_file})"

    def _shown(self, flags: int = 0) -> dict[str, Any]:
        """Return this side's certificate as a peer with the same authority sees it.

        Raises SSLError if that peer would reject it.
        """
        accepting, dialing = (
            self._accepting(ssl.CERT_REQUIRED),
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT),
        )
        dialing.check_hostname = False
        if not self._server:
            dialing.verify_mode = ssl.CERT_NONE  # a client's certificate need not suit a server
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
    """Connect to `server` of `cluster`, using TLS if there are credentials.

    Raises OSError, in addition to the exceptions of `Credentials.call`.
    """
    stream = await trio.open_tcp_stream(address.host, address.port)
    if credentials is None:
        return stream
    return await credentials.call(stream, cluster=cluster, server=server)


def check_is(stream: trio.abc.Stream, *, cluster: str, server: str = "") -> None:
    """Raise NotTrusted if `stream` uses TLS and the other end's certificate is not `server`'s."""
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
        raise ConfigError(f"{file}: contains no {called} in PEM format")
