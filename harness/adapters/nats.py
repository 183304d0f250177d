"""The adapter for a NATS JetStream key-value bucket: a stream with its own Raft group.

    nats              any replica serves reads ("direct get"), as in client libraries since 2022
    nats:leader       the leader of the stream serves reads

Every node holds a replica. A replica serves reads from its local state, even if an acknowledged
write has not reached it yet.
"""

import json
import re
from base64 import b64decode
from collections.abc import Mapping, Sequence
from http.client import HTTPConnection
from typing import ClassVar, Final, NamedTuple

from gong.harness import adapters
from gong.harness.adapters import Node
from gong.harness.adapters.connection import Declined, Unreachable
from gong.harness.adapters.nats_client import Asker, Message
from gong.harness.adapters.programs import find_program
from gong.harness.adapters.waiting import wait_until

_BUCKET: Final = "gong"
_STREAM: Final = f"KV_{_BUCKET}"
_EXPECTED: Final = "Nats-Expected-Last-Subject-Sequence"
_KEY: Final = re.compile(r"[-/=\w]+(\.[-/=\w]+)*", re.ASCII)
"""The keys that client libraries accept. In a subject, `*` and `>` would match other keys."""

_NO_MESSAGE: Final = 10037
"""The only error that means an absent key. Others, such as a missing stream, share its code 404."""
_NO_MESSAGE_STATUS: Final = "NATS/1.0 404 Message Not Found"
"""The same in the response to a direct get."""
_WRONG_LAST_SEQUENCE: Final = frozenset({10071, 10164})
"""A conditional write was rejected: another write to the key is stored (10071) or in flight
(10164)."""


class Entry(NamedTuple):
    """The current state of a key."""

    value: str | None
    """None if the key was deleted or never set."""
    sequence: int
    """The sequence number of the key's last message, or 0 if there is none."""


class Client:
    """A client of one server, which routes each request to a server that can answer it."""

    def __init__(self, address: str, *, is_direct: bool = True) -> None:
        self._asker = Asker(address)
        self._is_direct = is_direct

    def get(self, key: str) -> str | None:
        """Return the key's value, or None if it is absent."""
        return (self._any_copy if self._is_direct else self._leader)(key).value

    def put(self, key: str, value: str) -> None:
        """Set the key's value."""
        self._publish(key, value.encode())

    def cas(self, key: str, old: str | None, new: str) -> bool:
        """Set the key to `new` if its value is `old`.

        None stands for an absent key. The operation is retried if another write intervenes.
        """
        while True:
            entry = self._leader(key)
            if entry.value != old:
                return False
            if self._publish(key, new.encode(), f"{_EXPECTED}: {entry.sequence}"):
                return True

    def delete(self, key: str) -> None:
        """Delete the key by publishing a delete marker."""
        self._publish(key, b"", "KV-Operation: DEL")

    def _any_copy(self, key: str) -> Entry:
        found = self._asker.ask(f"$JS.API.DIRECT.GET.{_STREAM}.{_subject(key)}")
        if not found.status:
            return _entry(found, int(found.header("Nats-Sequence") or 0))
        if found.headers[0] == _NO_MESSAGE_STATUS:
            return Entry(None, 0)
        raise Declined(found.headers[0])

    def _leader(self, key: str) -> Entry:
        request = json.dumps({"last_by_subj": _subject(key)}).encode()
        response = self._asker.ask(f"$JS.API.STREAM.MSG.GET.{_STREAM}", request)
        if response.status:
            raise Declined(response.headers[0])
        answer = json.loads(response.body)
        if "error" in answer:
            if answer["error"].get("err_code") == _NO_MESSAGE:
                return Entry(None, 0)
            raise Declined(answer["error"]["description"])
        found = answer["message"]
        headers = b64decode(found.get("hdrs", "")).decode().splitlines()
        return _entry(Message(headers, b64decode(found.get("data", ""))), found["seq"])

    def _publish(self, key: str, value: bytes, *headers: str) -> bool:
        """Return whether the message was stored; False if its expected sequence was wrong."""
        response = self._asker.ask(_subject(key), value, *headers)
        if response.status:
            raise ConnectionError(response.headers[0])
        error = json.loads(response.body).get("error")
        if error is None:
            return True
        is_conditional = any(header.startswith(_EXPECTED) for header in headers)
        if is_conditional and error.get("err_code") in _WRONG_LAST_SEQUENCE:
            return False
        raise ConnectionError(error["description"])  # the message may have been stored anyway

    def close(self) -> None:
        """End the connection."""
        self._asker.close()


def _subject(key: str) -> str:
    if not _KEY.fullmatch(str(key)):
        raise Declined(
            f"{key!r} is not a valid NATS key: "
            "use letters, digits and - / _ =, with dots between them"
        )
    return f"$KV.{_BUCKET}.{key}"


def _entry(message: Message, sequence: int) -> Entry:
    is_there = message.header("KV-Operation") is None
    return Entry(message.body.decode() if is_there else None, sequence)


class System(adapters.System):
    """A NATS cluster with a bucket that every server replicates and serves reads from."""

    definite = (Unreachable, Declined)
    interruptible = True
    # An election timeout lasts 4 to 9 s, and after partitions NATS 2.9 can need several elections.
    start_timeout_s = 120.0
    is_direct: ClassVar[bool] = True
    recommended: ClassVar[Mapping[str, object]] = {
        "workload": "register",
        "clients": 12,
        "keys": 2,  # fewer keys make stale reads more likely
        # Stale reads normally need no fault, but on a busy machine they may appear only with slow
        # links between the servers.
        "faults": ("slow",),
        "fault_interval_s": 6.0,
        "time_limit_s": 10.0,
    }

    def set_up(self, node: Node) -> None:
        """Write a configuration with a route to every other server."""
        routes = ", ".join(f"nats://{node.way_to(other, 'routes')}" for other in node.others)
        (node.data / "server.conf").write_text(
            f"""server_name: {node.name}
listen: "{node.address()}"
http: "{node.address("health")}"
cluster {{ name: gong, listen: "{node.address("routes")}", no_advertise: true, routes: [{routes}] }}
"""
        )

    def command(self, node: Node) -> Sequence[str]:
        """Start one server with JetStream enabled."""
        return [
            find_program("nats-server") or "nats-server",
            *("--config", str(node.data / "server.conf")),
            # On the command line the path needs no quoting, unlike in the configuration file.
            *("--jetstream", "--store_dir", str(node.data)),
        ]

    def begin(self, nodes: Sequence[Node]) -> None:
        """Create the bucket with the settings that client libraries use."""
        config = {
            "name": _STREAM,
            "subjects": [f"$KV.{_BUCKET}.>"],
            "num_replicas": len(nodes),
            "max_msgs_per_subject": 1,
            "allow_direct": True,
            "storage": "file",
            "discard": "new",
        }
        asker = Asker(nodes[0].address())
        try:
            # The JetStream leader does not know all servers at first.
            wait_until(lambda: _problem(asker, config), self.start_timeout_s)
        finally:
            asker.close()

    def client(self, node: Node) -> Client:
        """Return a client of this server."""
        return Client(node.address(), is_direct=self.is_direct)

    def is_healthy(self, node: Node) -> bool:
        """Return whether the server reports that it has caught up with all its streams."""
        http = HTTPConnection(node.address("health"), timeout=1)
        try:
            http.request("GET", "/healthz")
            return http.getresponse().status == 200
        finally:
            http.close()

    def leads(self, node: Node) -> bool:
        """Return whether the server leads the bucket's Raft group."""
        asker = Asker(node.address())
        try:
            answer = json.loads(asker.ask(f"$JS.API.STREAM.INFO.{_STREAM}").body)
        finally:
            asker.close()
        return bool(answer["cluster"]["leader"] == node.name)

    def missing(self) -> str:
        """Say how to install the server if it is missing."""
        return (
            "" if find_program("nats-server") else "nats-server is missing: apt install nats-server"
        )


class Leader(System):
    """A NATS cluster in which the leader of the stream serves reads."""

    is_direct = False
    varied_workloads: ClassVar[Sequence[str]] = ("register", "kv")


def _problem(asker: Asker, config: Mapping[str, object]) -> str:
    """Try to create the bucket, and return why that failed, or "" if it exists."""
    try:
        answer = asker.ask(f"$JS.API.STREAM.CREATE.{_STREAM}", json.dumps(config).encode())
    except Unreachable as error:
        return str(error)
    refusal = json.loads(answer.body).get("error")
    return f"could not create the bucket: {refusal['description']}" if refusal else ""
