"""A replica that missed many writes catches up in a linear number of steps, in bounded portions and without recoveries.

A step is a line of Python that the lagging replica runs.
"""

import sys
from dataclasses import dataclass
from types import FrameType
from typing import Any, Final

import pytest

from gong.node.core.epaxos.messages import Fetch, Recover
from gong.node.core.interface import Input, Propose, Read, Received, Tick
from gong.node.core.settings import Settings
from gong.node.protocols.epaxos import EPAXOS
from gong.node.protocols.parts import ReplicaParts
from gong.node.protocols.spaxos import SPAXOS
from gong.node.types import ClientId, Command, Query, ReplicaId, RequestNumber
from gong.node.wire.kv import Get, Put, encode_operation
from tests.support.node.group_net import NAMES, Net, append

LAGGING: Final = 3
MESSAGES_A_TICK: Final = 20
"""The network is slow enough for a catch-up to outlast the timeout after which recoveries begin."""


@dataclass
class Cost:
    """What a catch-up took."""

    steps: int = 0
    recoveries: int = 0
    largest_portion: int = 0
    """The most slots that one event made the replica execute."""


def put(net: Net, number: int, key: str, *, skew: int = 2) -> None:
    """Replica 2 serves one of `skew` writes and replica 1 the others, each in a session of its own."""
    at = 1 if number % skew else 2
    body = encode_operation(Put(key, str(number)))
    command = Command(
        append(NAMES[at], "").client, RequestNumber(number), RequestNumber(number - 1), body
    )
    net.replicas[at].step(Propose(command))
    net.run()


def lagging_by(writes: int, parts: ReplicaParts, *, keys: int, skew: int = 2) -> Net:
    """The lagging replica has just come back. It hears of the last write, and a client waits for that one."""
    net = Net(parts)
    net.loses = lambda sender, to, _: LAGGING in (sender, to)
    for number in range(1, writes):
        put(net, number, f"k{number % keys}", skew=skew)
    net.loses = lambda *_: False
    put(net, writes, "k0", skew=skew)
    query = Query(ClientId(1), RequestNumber(1), encode_operation(Get("k0")))
    net.replicas[LAGGING].step(Read(query))
    return net


def catch_up(net: Net) -> Cost:
    cost, lagging = Cost(), net.replicas[LAGGING]

    def count(_frame: FrameType, _event: str, _argument: object) -> Any:  # noqa: ANN401 - itself
        cost.steps += 1
        return count

    def step(to: int, event: Received[Any] | Input) -> None:
        tracer, before = sys.gettrace(), lagging.machine.executed_upto
        sys.settrace(count if to == LAGGING else tracer)
        try:
            net.replicas[to].step(event)
        finally:
            sys.settrace(tracer)
        cost.largest_portion = max(cost.largest_portion, lagging.machine.executed_upto - before)

    for _ in range(2000):
        for _ in range(min(MESSAGES_A_TICK, len(net.queue))):
            sender, to, message = net.queue.popleft()
            cost.recoveries += isinstance(message, Recover)
            if not net.loses(sender, to, message):
                step(to, Received(ReplicaId(sender), message))
        if lagging.machine.executed_upto == net.replicas[1].machine.executed_upto:
            assert lagging.value("k0") == net.replicas[1].value("k0")
            return cost
        for each in net.replicas:
            step(each, Tick())
    raise AssertionError("the replica did not catch up")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("parts", "keys", "skew"),
    [(EPAXOS, 1, 2), (EPAXOS, 1, 10), (EPAXOS, 7, 3), (EPAXOS, 10**6, 2), (SPAXOS, 1, 2)],
    ids=["conflicting", "uneven-rows", "some-conflicts", "distinct", "spaxos"],
)
def test_four_times_the_writes_take_about_four_times_the_steps(
    parts: ReplicaParts, keys: int, skew: int
) -> None:
    few, many = (catch_up(lagging_by(n, parts, keys=keys, skew=skew)) for n in (600, 2400))
    assert many.steps < 4.5 * few.steps
    assert many.recoveries == 0
    assert many.largest_portion <= Settings().report_entries_max + 1


def test_a_replica_whose_requests_for_instances_are_lost_recovers_them() -> None:
    net = lagging_by(20, EPAXOS, keys=1)
    net.loses = lambda _sender, _to, message: isinstance(message, Fetch)
    assert catch_up(net).recoveries > 0
