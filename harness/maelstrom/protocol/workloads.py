"""Maelstrom's workloads: the requests of each, and their form as messages."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from functools import partial
from random import Random
from typing import Any, Final

from gong.checker.models.maelstrom import PROMISES
from gong.harness.maelstrom.protocol.kafka import (
    COMMIT,
    FINAL_POLL,
    LIST_COMMITTED,
    KafkaLoad,
    poll_to_end,
)
from gong.harness.maelstrom.protocol.services import Body
from gong.harness.maelstrom.protocol.settings import Settings
from gong.harness.maelstrom.protocol.topologies import topology
from gong.harness.workloads import Load, Request, Workload
from gong.harness.workloads.keys import uniform, zipf
from gong.harness.workloads.objects import Habit, Registers, ask_objects
from gong.harness.workloads.places import empty_places
from gong.harness.workloads.transactions import TransactionsLoad

TIMEOUT_S: Final = 5.0
FINAL_READ: Final = "final-read"
_KEYS_UNDER_FAULTS: Final = 10
_REQUESTS_PER_REGISTER: Final = 300
"""A new key then replaces the old one, which keeps the check fast after many timeouts."""


@dataclass(frozen=True, slots=True)
class Call:
    """The request and the response of one operation."""

    type: str
    """The type of the request. The type of the response is the same with `_ok` appended."""
    arguments: Callable[[Any, Any], Body] = lambda _key, _value: {}
    """Returns the other fields of the request, given the operation's key and value."""
    result: str | None = None
    """The field of the response that holds the operation's result, if it has one."""
    shape: Any = Any
    """The type of that field, as msgspec understands it."""
    if_null: Callable[[], Any] | None = None
    """Returns the result for a null in that field. Go encodes an empty slice or map as null."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Binding:
    """A workload, and the messages in which its operations travel."""

    workload: Workload
    calls: Mapping[str, Call]
    """The messages for each operation of the load and of the final reads."""
    setup: Body | None = None
    """A request that every node receives before the load starts."""
    timeout_s: float = TIMEOUT_S
    availability: float | None = None
    """The share of operations that must succeed if no node is stopped, unless the settings differ."""
    needs_majority: bool = False
    """Whether the nodes are meant to serve whenever a majority of them is connected."""
    follow_ups: tuple[str, ...] = ()
    """The operations that Maelstrom counts as a part of the client's previous operation."""
    settings: tuple[str, ...] = ()
    """The fields of `Settings` that matter to this workload but not to all."""

    @property
    def operations(self) -> tuple[str, ...]:
        """The operations that must each succeed at least once, or the test proves nothing."""
        return tuple(f for f in self.calls if f not in (FINAL_READ, FINAL_POLL, *self.follow_ups))


@dataclass(frozen=True, slots=True)
class _Arguments(Habit):
    """Gives each request except a read the argument that a function makes from a unique number."""

    make: Callable[[int, Random], Any]

    def ask(self, f: str, number: int, seen: Any, random: Random) -> tuple[str, Any]:  # noqa: ANN401
        return f, None if f == "read" else self.make(number, random)


@dataclass(frozen=True, slots=True)
class _IntegerRegisters(Registers):
    """Requests with unique integers, because typed nodes accept neither strings nor null."""

    has_chains: bool = False

    def ask(self, f: str, number: int, seen: Any, random: Random) -> tuple[str, Any]:  # noqa: ANN401
        if self.has_chains and f != "read":
            f = "write" if seen is None else "cas"
        expected = number if seen is None else seen
        return f, {"read": None, "write": number, "cas": (expected, number)}[f]


def _mix(operations: Iterable[str], make: Callable[[int, Random], Any]) -> Load:
    return ask_objects(_Arguments(make), dict.fromkeys(operations, 1.0), keys=None)


def _model(settings: Settings) -> str:
    return PROMISES[settings.workload].model


def _value_as(field: str) -> Callable[[Any, Any], Body]:
    return lambda _, value: {field: value}


def _echo(settings: Settings) -> Binding:
    return Binding(
        workload=Workload(
            _mix(["echo"], lambda number, _: f"Please echo {number}"), model=_model(settings)
        ),
        calls={"echo": Call("echo", _value_as("echo"), "echo")},
        availability=1.0,
    )


def _unique_ids(settings: Settings) -> Binding:
    return Binding(
        workload=Workload(_mix(["generate"], lambda *_: None), model=_model(settings)),
        calls={"generate": Call("generate", result="id")},
    )


def _converging(
    settings: Settings, update: Call, read: Call, make: Callable[[int, Random], Any]
) -> Binding:
    """Return a workload of updates and reads, whose final reads must reflect all updates."""
    return Binding(
        workload=Workload(
            _mix([update.type, "read"], make),
            model=_model(settings),
            final=Request(FINAL_READ),
            settles=True,
        ),
        calls={update.type: update, "read": read, FINAL_READ: read},
        settings=("recovery_s",),
    )


def _broadcast(settings: Settings) -> Binding:
    binding = _converging(
        settings,
        Call("broadcast", _value_as("message")),
        Call("read", result="messages", shape=list, if_null=list),
        lambda number, _: number,
    )
    setup = {"type": "topology", "topology": topology(settings.topology, settings.nodes)}
    return replace(binding, setup=setup, settings=(*binding.settings, "topology"))


def _g_set(settings: Settings) -> Binding:
    return _converging(
        settings,
        Call("add", _value_as("element")),
        Call("read", result="value", shape=list, if_null=list),
        lambda number, _: number,
    )


def _counter(least: int, settings: Settings) -> Binding:
    return _converging(
        settings,
        Call("add", _value_as("delta")),
        Call("read", result="value", shape=int),
        lambda _, random: random.randint(least, 4),
    )


def _kafka(settings: Settings) -> Binding:
    messages = dict[str, list[tuple[int, Any]] | None]
    poll = Call("poll", _value_as("offsets"), "msgs", messages, if_null=dict)
    return Binding(
        workload=Workload(
            KafkaLoad(key_count=settings.key_count, sends_per_key=settings.max_writes_per_key),
            model=_model(settings),
            final=poll_to_end,
            settles=True,
        ),
        calls={
            "send": Call("send", lambda key, message: {"key": key, "msg": message}, "offset", int),
            "poll": poll,
            COMMIT: Call("commit_offsets", _value_as("offsets")),
            LIST_COMMITTED: Call(
                "list_committed_offsets", _value_as("keys"), "offsets", dict[str, int], if_null=dict
            ),
            FINAL_POLL: poll,
        },
        follow_ups=(COMMIT,),
        settings=("recovery_s", "key_count", "max_writes_per_key"),
    )


def registers_for(settings: Settings) -> int:
    """Return the number of keys that lin-kv uses by default."""
    # With Maelstrom's few keys, the writes that time out during a failover hide a lost write.
    least = _KEYS_UNDER_FAULTS if {*settings.nemesis} - {"partition"} else 1
    return max(least, settings.clients // (2 * len(settings.nodes)))


def _lin_kv(settings: Settings) -> Binding:
    keys = uniform(settings.key_count)
    shares = {"read": 0.5, "write": 0.2, "cas": 0.3}
    return Binding(
        workload=Workload(
            ask_objects(
                _IntegerRegisters(has_chains=settings.cas_chains),
                shares,
                keys=keys,
                requests_a_key=_REQUESTS_PER_REGISTER,
            ),
            model=_model(settings),
        ),
        calls={
            "read": Call("read", lambda key, _: {"key": _index(key)}, "value"),
            "write": Call("write", lambda key, value: {"key": _index(key), "value": value}),
            "cas": Call(
                "cas", lambda key, pair: {"key": _index(key), "from": pair[0], "to": pair[1]}
            ),
        },
        timeout_s=max(1.0, 10 * settings.latency_ms / 1000),
        needs_majority=True,
    )


def _index(key: str) -> int:
    """Return the number in a key such as "k7"."""
    return int(key[1:])


def _transactions(settings: Settings) -> Binding:
    is_list = settings.workload == "txn-list-append"
    value = list[int] | int | None if is_list else int | None
    return Binding(
        workload=Workload(
            TransactionsLoad(
                write="append" if is_list else "w",
                reads_before_writing=False,
                keys=zipf(settings.key_count),
                writes=empty_places(settings.key_count),
                steps_max=settings.max_txn_length,
                writes_per_key=settings.max_writes_per_key,
            ),
            model=_model(settings),
        ),
        calls={"txn": Call("txn", _value_as("txn"), "txn", list[tuple[str, int, value]])},  # type: ignore[valid-type]
        settings=("consistency_models", "key_count", "max_txn_length", "max_writes_per_key"),
    )


WORKLOADS: Final[dict[str, Callable[[Settings], Binding]]] = {
    "echo": _echo,
    "unique-ids": _unique_ids,
    "broadcast": _broadcast,
    "g-set": _g_set,
    "g-counter": partial(_counter, 0),
    "pn-counter": partial(_counter, -5),
    "kafka": _kafka,
    "lin-kv": _lin_kv,
    "txn-list-append": _transactions,
    "txn-rw-register": _transactions,
}
"""The function that makes each workload, by Maelstrom's name for it."""
