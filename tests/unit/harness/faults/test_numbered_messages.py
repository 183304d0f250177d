"""The messages that follow a change in the cluster are named by their positions."""

import pytest
import trio
from trio.testing import wait_all_tasks_blocked

from gong.harness.faults.coverage.events import EventCoverage
from gong.harness.faults.moments.messages import Numbering


class Network:
    def __init__(self, nursery):
        self.taps, self.cuts, self.events, coverage = [], set(), [], EventCoverage()
        coverage.listeners.append(lambda *event: self.events.append(event))
        self.numbering = Numbering(
            self.taps, coverage, nursery, lambda *link: link not in self.cuts
        )

    async def send(self, *links):
        await wait_all_tasks_blocked()
        for link in links:
            for tap in self.taps:
                tap(*link, "")
        await wait_all_tasks_blocked()


@pytest.fixture
def network(nursery):
    return Network(nursery)


async def test_only_the_messages_that_reach_or_leave_a_returning_node_count(network):
    network.cuts.add((2, 3))
    network.numbering.note_return(3, 10)
    await network.send((1, 2), (2, 3), (1, 3), (3, 1), (1, 3))
    assert network.events == [
        (3, 1, "1 to a returning node"),
        (3, 1, "1 from a returning node"),
        (3, 1, "2 to a returning node"),
    ]
    assert "message:2 to a returning node" not in network.numbering.expected()
    assert "message:2 from a returning node" in network.numbering.expected()


async def test_an_election_consists_of_the_messages_between_the_other_nodes(network):
    network.numbering.note_loss(1, 10)
    await network.send((2, 1), (1, 3), (2, 3))
    assert network.events == [(2, 3, "1 after the loss of the leader")]


@pytest.mark.parametrize("ending", ["last message", "absence", "time"])
async def test_the_end_of_a_series_removes_its_tap(autojump_clock, network, ending):
    network.numbering.note_loss(1, 10)
    await network.send(*[(2, 3)] * (5 if ending == "last message" else 1))
    if ending == "absence":
        network.numbering.note_absence(1)
    await trio.sleep(11 if ending == "time" else 1)
    assert network.taps == network.numbering.expected() == []
