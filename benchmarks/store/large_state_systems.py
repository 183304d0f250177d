"""Run and load the clusters of gong and etcd, for `benchmarks.store.large_state`.

Members 1 to 3 found a cluster, and members 4 and 5 may be added to it.
"""

import json
import subprocess
import sys
import urllib.request
from base64 import b64encode
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from random import Random
from typing import Any, Final

import trio

from gong.clients.connection import CannotConnect, greeting
from gong.clients.conversation import converse
from gong.harness.cluster.network.ports import free_ports
from gong.node.types import Address, ClientId, RequestNumber
from gong.node.wire.framing import FrameDecoder, frame
from gong.node.wire.kv import Put, encode_operation
from gong.node.wire.messages import (
    CLIENT_CODEC,
    FRAME_BYTES_MAX,
    Executed,
    Opened,
    Request,
    StatusReply,
    StatusRequest,
)

FOUNDERS: Final = (1, 2, 3)
NEAR, FAR = 4, 5
ROUND_TRIP_MS: Final = 80
TIMEOUT_S: Final = 120.0

Pairs = Sequence[tuple[str, str]]


class Unavailable(Exception):
    """A member did not respond, or did not perform a write."""


class Cluster:
    """The processes of one system. `close` ends them."""

    name: str

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        ports = free_ports(3 * FAR, Random())
        self.ports = {member: ports[3 * member - 3 : 3 * member] for member in range(1, FAR + 1)}
        """The ports for peers, clients and probes."""
        self.processes: dict[int, subprocess.Popen[bytes]] = {}

    def launch(self, member: int, command: Sequence[object]) -> None:
        with (self.directory / f"{member}.log").open("ab") as log:
            # Linux shares CPU time by session.
            self.processes[member] = subprocess.Popen(  # noqa: S603 - gong or the installed etcd
                [*map(str, command)], stdout=log, stderr=log, start_new_session=True
            )

    def kill(self, member: int) -> None:
        process = self.processes.pop(member)
        process.kill()
        process.wait()

    def close(self) -> None:
        for member in list(self.processes):
            self.kill(member)

    async def _http(self, port: int, path: str, body: object = None) -> Any:  # noqa: ANN401 - JSON
        def ask() -> object:
            data = None if body is None else json.dumps(body).encode()
            url = f"http://127.0.0.1:{port}{path}"
            with urllib.request.urlopen(url, data, timeout=TIMEOUT_S) as response:
                return json.load(response)

        try:
            return await trio.to_thread.run_sync(ask)
        except OSError as error:
            raise Unavailable(str(error)) from error


class Gong(Cluster):
    name = "gong"

    def __init__(self, directory: Path) -> None:
        super().__init__(directory)
        self._idle: list[_Session] = []
        self.configure(FOUNDERS)

    def configure(self, members: Sequence[int], settings: str = "") -> None:
        text = f'cluster = "large"\ndata_dir = "data"\n{settings}\n'
        for member in members:
            text += f"[[replica]]\nid = {member}\n"
            for kind, port in zip(("peer", "client", "metrics"), self.ports[member], strict=True):
                text += f'{kind}_address = "127.0.0.1:{port}"\n'
            if FAR in members and member != FAR:
                text += f"[[delay]]\nbetween = [{member}, {FAR}]\nms = {ROUND_TRIP_MS / 2}\n"
        (self.directory / "cluster.toml").write_text(text)

    def address(self, member: int) -> Address:
        return Address("127.0.0.1", self.ports[member][1])

    def start(self, member: int, *options: str) -> None:
        config = ("--config", self.directory / "cluster.toml", "--id", member)
        self.launch(member, [sys.executable, "-P", "-m", "gong", "node", *config, *options])

    async def status(self, member: int) -> StatusReply:
        try:
            async with converse(self.address(member), timeout_s=TIMEOUT_S) as replica:
                return await replica.ask(StatusRequest(), StatusReply)
        except CannotConnect as error:
            raise Unavailable(str(error)) from error

    async def term(self, member: int) -> tuple[int, bool]:
        """Return a number that grows with each election, and whether `member` leads."""
        status = await self.status(member)
        return status.ballot_round, status.role == "leader"

    async def check_ready(self, member: int) -> None:
        await self._http(self.ports[member][2], "/ready")

    async def add(self, member: int, leader: int) -> None:
        """Start a new member, and return when it has the state."""
        self.start(member, "--join")
        await self._until_it_responds(member)
        options = ("--endpoints", self.address(leader), "--timeout", TIMEOUT_S)
        command = ("gong", "admin", "add", member, self.address(member), *options)
        await trio.run_process([sys.executable, "-P", "-m", *map(str, command)], stdout=sys.stderr)

    async def _until_it_responds(self, member: int) -> None:
        while True:
            with suppress(Unavailable):
                if (await self.status(member)).client_address:
                    return
            await trio.sleep(0.05)

    async def write(self, leader: int, pairs: Pairs) -> None:
        """Send the puts at once, in a session that no other task is using."""
        session = self._idle.pop() if self._idle else None
        try:
            session = session or await _Session.open(self.address(leader))
            await session.put(pairs)
        except (OSError, trio.BrokenResourceError) as error:
            raise Unavailable(str(error)) from error
        self._idle.append(session)


class _Session:
    """A session without retries. The client library would cost more CPU time than the replicas."""

    def __init__(self, stream: trio.SocketStream) -> None:
        self._stream = stream
        self._decoder = FrameDecoder(FRAME_BYTES_MAX)
        self._name, self._answered = ClientId(Random().getrandbits(60)), RequestNumber(0)

    @classmethod
    async def open(cls, address: Address) -> _Session:
        session = cls(await trio.open_tcp_stream(address.host, address.port))
        await session._stream.send_all(greeting("", is_forwarded=False))
        (opened,) = await session._ask([b""], 0, Opened)
        session._name = opened.session
        return session

    async def put(self, pairs: Pairs) -> None:
        bodies = [encode_operation(Put(key, value)) for key, value in pairs]
        await self._ask(bodies, self._answered + 1, Executed)
        self._answered = RequestNumber(self._answered + len(bodies))

    async def _ask(self, bodies: list[bytes], first: int, expected: type) -> list[Any]:
        requests = (
            Request(self._name, RequestNumber(number), self._answered, body)
            for number, body in enumerate(bodies, first)
        )
        await self._stream.send_all(
            b"".join(frame(CLIENT_CODEC.encode(each), FRAME_BYTES_MAX) for each in requests)
        )
        responses: list[Any] = []
        while len(responses) < len(bodies):
            data = bytes(await self._stream.receive_some())
            responses += map(CLIENT_CODEC.decode, self._decoder.frames(data))
            if not data or not all(isinstance(each, expected) for each in responses):
                await self._stream.aclose()
                raise Unavailable("the replica closed the connection, or refused a request")
        return responses


class Etcd(Cluster):
    name = "etcd"

    def start(self, member: int) -> None:
        def url(member: int, kind: int) -> str:
            return f"http://127.0.0.1:{self.ports[member][kind]}"

        members = FOUNDERS if member in FOUNDERS else (*FOUNDERS, member)
        options = {
            "name": member,
            "data-dir": self.directory / str(member),
            "listen-peer-urls": url(member, 0),
            "initial-advertise-peer-urls": url(member, 0),
            "listen-client-urls": url(member, 1),
            "advertise-client-urls": url(member, 1),
            "initial-cluster": ",".join(f"{each}={url(each, 0)}" for each in members),
            "initial-cluster-state": "new" if member in FOUNDERS else "existing",
            "max-txn-ops": 1000,
            "quota-backend-bytes": 8 << 30,
        }
        self.launch(member, ["etcd", *(f"--{name}={value}" for name, value in options.items())])

    async def _call(self, member: int, path: str, body: object) -> Any:  # noqa: ANN401 - JSON
        return await self._http(self.ports[member][1], f"/v3/{path}", body)

    async def term(self, member: int) -> tuple[int, bool]:
        status = await self._call(member, "maintenance/status", {})
        return int(status["raftTerm"]), status.get("leader") == status["header"]["member_id"]

    async def check_ready(self, member: int) -> None:
        await self._call(member, "kv/range", {"key": _base64("any")})

    async def add(self, member: int, leader: int) -> None:
        """Start a new member, and return when it has the state."""
        urls = {"peerURLs": [f"http://127.0.0.1:{self.ports[member][0]}"]}
        await self._call(leader, "cluster/member/add", urls)
        self.start(member)
        while True:
            with suppress(Unavailable):
                return await self.check_ready(member)
            await trio.sleep(0.05)

    async def write(self, leader: int, pairs: Pairs) -> None:
        """Send the puts as one transaction, which takes one entry of the log as gong's batch does."""
        puts = [{"requestPut": {"key": _base64(k), "value": _base64(v)}} for k, v in pairs]
        await self._call(leader, "kv/txn", {"success": puts})


def _base64(text: str) -> str:
    return b64encode(text.encode()).decode()
