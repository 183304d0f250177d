"""The adapter interface: how to start a node, check its health and create a client for it.

    class System(gong.System):
        definite = (ConnectionRefusedError,)    # the operation certainly did not take effect

        def command(self, node):
            return ["./server", "--port", str(node.port()), "--data", str(node.data)]

        def client(self, node):                 # an object with one method per operation
            return Client(node.address())

gong manages everything else: processes, signals, restarts, ports, data directories, logs, links and
clean-up. An adapter without `command` tests servers that are already running.
"""

import os
import socket
import time
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from contextlib import AbstractAsyncContextManager
from dataclasses import KW_ONLY, dataclass, field
from pathlib import Path
from random import Random
from typing import Any, ClassVar, Final, Literal

from gong.harness.cluster.network.interface import Ability, Network
from gong.harness.cluster.node_log import NodeLog

MAIN: Final = "main"
"""The name of a node's default port."""

DEFECTS: Final = (
    ArithmeticError,
    AssertionError,
    AttributeError,
    ImportError,
    NameError,
    TypeError,
)
"""Exceptions that indicate a bug in the adapter, because no server causes them. The outcome of the
operation is unknown, as after any other error."""

MISREADINGS: Final = (LookupError, ValueError, *DEFECTS)
"""What Python raises when an adapter misreads a response. That may also be a server's error page."""

_CONNECT_TIMEOUT_S: Final = 1.0
_NO_LOG: Final = NodeLog(Path(os.devnull))


class NotExecuted(Exception):
    """The operation did not take effect and never will. An adapter need not list this error."""


class RateLimited(NotExecuted):
    """A rate limit or a quota has refused the operation, which is no failure to recover."""


def search_path(variables: Mapping[str, str] | None = None) -> str:
    """Return PATH, followed by the directories of servers, which ordinary users do not search."""
    return os.pathsep.join(
        dict.fromkeys([*os.get_exec_path(variables), "/usr/local/sbin", "/usr/sbin", "/sbin"])
    )


def listens(host: str, port: int) -> bool:
    """Return whether the address accepts TCP connections."""
    try:
        socket.create_connection((host, port), _CONNECT_TIMEOUT_S).close()
    except OSError:
        return False
    return True


@dataclass(frozen=True, slots=True)
class Term:
    """A result of `System.leads`: the node leads in this term, which no other node may ever win.

    Protocols also call it an epoch or a view.
    """

    number: int
    _: KW_ONLY
    shard: str | int | None = None
    """The shard that the node leads, if the system has several."""
    is_guess: bool = False
    """Whether the number may be something else. Two leaders with it then make a run undecided."""

    def __post_init__(self) -> None:
        if type(self.number) is not int:
            raise TypeError(f"a term must be an integer, not {type(self.number).__name__}")


type Leads = bool | Term | Collection[str | int | Term]


@dataclass(frozen=True, slots=True, kw_only=True)
class Node:
    """The identity, addresses and data directory of one server. They survive restarts.

    gong creates the nodes and passes them to the adapter's methods.
    """

    number: int
    """The node's number, counted from 1."""
    host: str
    """The IP address on which the server must listen."""
    data: Path
    """The node's data directory. It begins empty or with the files of `init_data_command`, and is
    kept when the node is killed."""
    ports: Callable[[str], int] = field(repr=False)
    """Allocates a free port for each name, and returns the same port for the same name."""
    links: Callable[[Node, Node, str], str] = field(repr=False)
    """Returns the address at which the first node reaches a named port of the second."""
    group: Callable[[], Sequence[Node]] = field(repr=False)
    name: str = ""
    """The name that histories, reports and the log file use for this node: `n1`, `n2`, …"""
    run_id: str = "gong0"
    """An identifier that is unique to the run, for naming tables or queues on a shared server."""
    versions: Callable[[], str] = field(default=str, repr=False)
    """Returns the current value of `version`."""
    addresses: Mapping[str, int] = field(default_factory=dict, repr=False, compare=False)
    """The number of the node behind each `host:port` that gong has handed out so far."""
    output: NodeLog = field(default=_NO_LOG, repr=False, compare=False)

    def __post_init__(self) -> None:
        if not self.name:
            object.__setattr__(self, "name", f"n{self.number}")

    @property
    def all(self) -> tuple[Node, ...]:
        """All nodes of the cluster, including this one."""
        return tuple(self.group())

    @property
    def others(self) -> tuple[Node, ...]:
        """All nodes of the cluster except this one."""
        return tuple(node for node in self.group() if node.number != self.number)

    @property
    def version(self) -> str:
        """The entry of `System.versions` that the node must run now, or "" if there are none."""
        return self.versions()

    @property
    def log(self) -> Path:
        """The file with the standard output and error of the node's server, from all its starts."""
        return self.output.path

    def last_logged(self, pattern: str, *, whole_line: bool = False) -> str:
        """Return the last match of a regular expression in the log of the running server, or "".

        Lines from before the server's latest start do not count. With `whole_line`, return the line
        that has the match.
        """
        found = self.output.last_match(pattern)
        if found is None:
            return ""
        return found.string if whole_line else found[0]

    def last_to_log(self, pattern: str) -> Node:
        """Return the member of `all` that has logged a match most recently, or this node if none has.

        That server may have ended since. The order of matches between two calls is only an estimate.
        """
        now = time.monotonic_ns()
        matches = [(each.output.matched_at(pattern, now), each) for each in self.all]
        logged = [(at, each) for at, each in matches if at is not None]
        return max(logged, key=lambda pair: pair[0])[1] if logged else self

    def port(self, name: str = MAIN) -> int:
        """Return a port on `host` that is reserved for this node. Each name gets its own port."""
        return self.ports(name)

    def address(self, name: str = MAIN) -> str:
        """Return the `host:port` on which the server must listen."""
        return f"{self.host}:{self.port(name)}"

    def way_to(self, other: Node, name: str = MAIN) -> str:
        """Return the `host:port` that this node must use to reach a port of `other`.

        Connections to this address pass over a link that network faults can affect.
        """
        return self.links(self, other, name)

    def find(self, address: str) -> Node | None:
        """Return the member of `all` behind a `host:port` or a URL that a server has named, or None.

        Under network faults, a client reaches a node at another address than the server's own.
        """
        host_and_port = address.partition("://")[2].partition("/")[0] or address
        number = self.addresses.get(host_and_port.replace("localhost:", "127.0.0.1:"))
        return next((node for node in self.group() if node.number == number), None)


class System(ABC):
    """The base class of adapters, which tell gong how to run and call a system under test.

    Subclass it, and pass the subclass to `gong run --system my_adapter.py:System`. Only `client` is
    required. With `command`, gong runs the servers. Without it, they must already be running, and
    gong injects faults through the hooks `kill`, `start`, `pause`, `resume`, `partition` and `heal`.

    A method that waits may be `async def`, in which case it runs on Trio or asyncio (see
    `async_library`). Otherwise it runs in a thread, so it may block. The exceptions are
    `is_definite`, `missing`, `network` and `complaints`, which gong calls directly and which must
    not block.
    """

    nodes: ClassVar[int] = 3
    """The default number of nodes. `--nodes` overrides it."""
    cluster_sizes: ClassVar[Sequence[int]] = ()
    """The numbers of nodes that a search tries. By default, each run has `nodes`."""
    varied_workloads: ClassVar[Sequence[str]] = ()
    """The workloads that a search tries, unless the test names its own."""
    varied_settings: ClassVar[Mapping[str, Sequence[object]]] = {}
    """Settings that keep the system's guarantees, each with values for a search to try."""
    varied_maintenance: ClassVar[Sequence[str]] = ()
    """The names of methods that take a node, and request work such as a checkpoint. Some runs of a
    search call them during the load."""
    varied_faults: ClassVar[Sequence[str]] = ()
    """The faults that a search adds to its usual ones, such as `clock-jump`, unless the test names
    its own. Clock faults are added only in virtual time, where they reach every program."""
    start_timeout_s: ClassVar[float] = 30.0
    """The time within which a node must become healthy after it is started. It also limits each
    call of a hook. If it exceeds 30 s, the cluster gets as long to recover after the last fault."""
    stop_grace_s: ClassVar[float] = 5.0
    """The time that a node gets to shut down after SIGTERM, before `terminate` or `upgrade` kills it."""
    start_in_order: ClassVar[bool] = False
    """Whether each node is set up and started for the first time only when the node before it is
    healthy. Restarts are always concurrent, because a node may need a quorum to become healthy."""
    start_before_add: ClassVar[bool] = False
    """Whether a node that rejoins the cluster is started before `add_node`, instead of after it."""
    keeps_input_open: ClassVar[bool] = False
    """Whether a server's standard input stays open and silent, as a server with a console needs.
    By default, and with `--hosts`, the input is empty."""
    runs_remotely: ClassVar[bool] = True
    """Whether `--hosts` may run the servers on other machines. Set it to False if `set_up` or
    `command` relies on the installation on gong's own machine."""
    unique_keys: ClassVar[bool] = True
    """Whether the keys that clients receive are unique to the run, if there is no `command`."""
    value_bytes_max: ClassVar[int] = 16_000
    """The length up to which the values of write-once keys are padded. With 0, none is."""
    cas_creates_keys: ClassVar[bool] = True
    """Whether `cas` takes None for an absent key. Otherwise, gong calls and records `put` for that."""
    settle_s: ClassVar[float] = 10.0
    """The pause before the final reads of a workload with an eventual guarantee. Within this time after
    healing, the nodes must converge and redeliver unacknowledged messages."""
    operation_timeout_s: ClassVar[float] = 5.0
    """The time after which an operation's outcome is recorded as unknown and its client is
    closed."""
    progress_within_s: ClassVar[float | None] = None
    """The promise that a connected majority serves writes within this time while the other nodes
    are down, paused or cut off. Without a promise, a stall of ten seconds leaves the run undecided."""
    known_doubts: ClassVar[Sequence[str]] = ()
    """The undecided findings that the system has by design, in the form of `--known-failure`, such as
    `["no progress"]` if it has no failover. They excuse no failure."""
    trust_stamps: ClassVar[bool] = False
    """The declaration that the numbers which clients pass to `gong.set_stamp` give the order in which
    the operations took effect."""
    effect_within_s: ClassVar[float | None] = None
    """The declaration that an operation with an unknown outcome takes effect within this time of its
    call, or never."""
    interruptible: ClassVar[bool] = False
    """Whether gong may call a blocking client's `close` from another thread, to end a call that
    has timed out. By default, a client is created, used and closed on one thread."""
    leads_by_log: bool = False
    """The declaration that `leads` only reads the nodes' logs, and never blocks. gong then calls it
    without a thread, and mostly when a log has grown. A subclass that overrides `leads` must repeat it."""
    async_library: ClassVar[Literal["asyncio", "trio"] | None] = None
    """The library on which the `async def` methods of the adapter and its clients run. By default,
    it is the one that the adapter's module imports, directly or through a client library."""
    log_patterns: ClassVar[Sequence[str]] = ()
    """Regular expressions that fail the run if they match within a line of a node's log."""

    abilities: ClassVar[frozenset[Ability]] = frozenset()
    """The link faults that the system's own `network` supports, if it has one."""

    recommended: ClassVar[Mapping[str, object]] = {}
    """Default options of `gong run` for this system, by their names in `gong.Test`. Options
    on the command line take precedence."""

    @property
    def definite(self) -> tuple[type[BaseException], ...]:
        """The exceptions that mean that an operation did not take effect and never will.

        After any other exception, the outcome is unknown. Override this property with a class
        attribute.
        """
        return ()

    @property
    def versions(self) -> Sequence[str]:
        """The old and the new version of the server, such as the paths of two programs.

        `command` finds the one to run in `node.version`. Nodes begin with the old version, and the
        `upgrade` fault restarts them with the new one. A class attribute may override this.
        """
        return ()

    def command(self, node: Node) -> Sequence[str]:
        """Return the command that runs the node's server in the foreground.

        The command runs in `node.data`, and gong writes its output to the node's log. A relative
        program, script or module is also looked for beside the adapter and in the current directory.
        """
        raise NotImplementedError

    def first_command(self, node: Node) -> Sequence[str]:
        """Return the command for the node's first start, if it differs from that for restarts."""
        return self.command(node)

    def join_command(self, node: Node) -> Sequence[str]:
        """Return the command with which a node that was removed and erased rejoins the cluster."""
        return self.command(node)

    @abstractmethod
    def client(self, node: Node) -> Any:  # noqa: ANN401 - whatever has the methods
        """Return a client of `node`, with one method for each operation of the model.

        Examples are `get(key)`, `put(key, value)`, `cas(key, old, new)` and `add(value)`. If the
        workload has keys, the key is the first argument. A method returns the result of its
        operation, and `cas` returns whether it took effect. gong performs one operation at a time
        on each client, and calls its `close()` method, if there is one, to dispose of it.

        A client that chooses its own server should have an attribute `served_by`: the `Node` that
        received its latest request, its name or address, or None if it is unknown. Otherwise, gong
        records `node` for each operation. If the server returns a revision or a log index, the method
        can pass it to `gong.set_stamp`.
        """

    def environment(self, node: Node) -> Mapping[str, str]:
        """Return environment variables to set for the server, in addition to those it inherits."""
        return {}

    def init_data_command(self) -> Sequence[str]:
        """Return a command that creates the files with which every node begins, such as `initdb`.

        It runs in an empty directory, of which each node gets a copy before `set_up`. Later runs reuse
        the files, so the command must have no other effect, and must not store the directory's path.
        gong calls this method directly and more than once.
        """
        return ()

    def set_up(self, node: Node) -> Awaitable[None] | None:  # noqa: B027 - often there is nothing to do
        """Prepare the node before its first start, for example by writing files to `node.data`."""

    def after_start(self, node: Node) -> Awaitable[None] | None:  # noqa: B027 - as above
        """Finish each start of the node's server, for example by unsealing it or making it rejoin.

        The server may not listen yet, so gong calls this again after an exception. The node is not
        healthy until a call has returned. After the first start, this precedes `begin`.
        """

    def begin(self, nodes: Sequence[Node]) -> Awaitable[None] | None:  # noqa: B027 - as above
        """Initialise the cluster once all nodes are first healthy, for example with a table."""

    def is_healthy(self, node: Node) -> bool | Awaitable[bool]:
        """Return whether the node serves requests.

        By default, gong checks that the node's main port is open or, if there is no `command`, that
        `client` succeeds.
        """
        return listens(node.host, node.port())

    def leads(self, node: Node) -> Leads | Awaitable[Leads]:
        """Return whether the node believes that it is the leader, or the shards that it leads.

        A `Term` may take the place of True or of a shard. Two leaders of one term then fail a run.
        Without this method, gong injects faults on the leader only if the test names one. It then
        takes the only node that acknowledges writes for the leader.
        """
        raise NotImplementedError

    def shard_of(self, key: Any) -> str | int | Awaitable[str | int]:  # noqa: ANN401 - the workload's
        """Return the shard of a key, by the name that `leads` uses. Each shard then has its own figures.

        gong calls this during failovers and after the final reads, so a key must stay in its shard.
        """
        raise NotImplementedError

    def replicated_shards(
        self, node: Node
    ) -> Collection[str | int] | Awaitable[Collection[str | int]]:
        """Return the shards of which the node holds a replica. A node with none is a router.

        gong calls this once for each node, after `begin`. Partitions spare the routers, majorities are
        those of each shard, and with `shard_of` the final reads ask a replica only for its own keys.
        """
        raise NotImplementedError

    def remove_node(self, node: Node, members: Sequence[Node]) -> Awaitable[None] | None:
        """Ask the other `members` to remove the node from the cluster. Its server may then exit.

        With this method and `add_node`, the `membership` fault is available. gong retries both
        after an error, so they must succeed if the change has already been made.
        """
        raise NotImplementedError

    def add_node(self, node: Node, members: Sequence[Node]) -> Awaitable[None] | None:
        """Ask the `members` to add a removed node, which gong has erased and set up again."""
        raise NotImplementedError

    def kill(self, node: Node) -> Awaitable[None] | None:
        """Kill a server that gong did not start, as a crash would. `start` undoes this."""
        raise NotImplementedError

    def start(self, node: Node) -> Awaitable[None] | None:
        """Start a server after `kill`. gong then waits until it is healthy."""
        raise NotImplementedError

    def pause(self, node: Node) -> Awaitable[None] | None:
        """Freeze a server that gong did not start. `resume` undoes this."""
        raise NotImplementedError

    def resume(self, node: Node) -> Awaitable[None] | None:
        """Let a server continue after `pause`."""
        raise NotImplementedError

    def partition(self, node: Node, sources: Sequence[Node]) -> Awaitable[None] | None:
        """Drop what `sources` send to a server that gong did not start. `heal` undoes this."""
        raise NotImplementedError

    def heal(self, node: Node) -> Awaitable[None] | None:
        """Undo all calls of `partition` for this node."""
        raise NotImplementedError

    @classmethod
    def implements(cls, method: str) -> bool:
        """Return whether the adapter overrides this optional method."""
        return getattr(cls, method) is not getattr(System, method)

    def is_definite(self, error: BaseException) -> bool:
        """Return whether an operation that raised `error` did not take effect and never will."""
        return isinstance(error, (NotExecuted, self.definite))

    def missing(self) -> str:
        """Return what must be installed first and how, or "" if nothing is missing."""
        return ""

    def network(self, nodes: int, random: Random) -> AbstractAsyncContextManager[Network] | None:
        """Return a custom network to use instead of one of gong's, or None.

        This is for systems whose messages the adapter itself relays. The network stays open for as
        long as the nodes run.
        """
        return None

    def streams(self, node: Node) -> Awaitable[tuple[int, int]] | None:
        """Return file descriptors for the standard input and output of a starting server.

        gong closes its copies once the server has started. By default, standard input is empty and
        standard output goes to the log.
        """
        return None

    def _gong_expect_no_other_clients(self) -> None:  # noqa: B027 - few adapters gain from it
        """Tell an included adapter that neither the user nor the user's code can reach its servers."""

    def complaints(self) -> Sequence[str]:
        """Return one sentence for each protocol violation by a node.

        A complaint aborts the start of a node, and is reported in the result of a run.
        """
        return ()
