"""Leader leadership transfer between real processes: a leader that is told to stop leaves a leader behind."""

import os
import signal
from pathlib import Path

import pytest
import trio

from gong.checker import VerdictKind
from gong.clients.admin.discovery import request_change
from gong.node.types import ReplicaId
from gong.node.wire.messages import TransferReply
from tests.process.store.load import loaded
from tests.support.processes import PATIENT, TIMEOUT_S, Running, running_cluster, wait_until

pytestmark = pytest.mark.process


async def test_a_leader_transfers_leadership_on_shutdown_under_load(tmp_path: Path) -> None:
    """Nobody had to run out of patience: the next leader was asked to lead."""
    async with (
        running_cluster(tmp_path, timing=PATIENT) as running,
        loaded(running.cluster, tmp_path) as load,
    ):
        await load.wait_answers(30)
        first, ballot = running.observer.leader, running.observer.ballot
        assert first is not None
        os.kill(running.pid(first), signal.SIGTERM)
        with trio.fail_after(TIMEOUT_S):
            second = await running.observer.wait_leader(above=ballot)
        assert second != first
        assert f"replica {first} asked this replica to take over" in log_of(running, second)
        await load.wait_answers(30)
        assert await running.wait_exit(first) == 0
        await running.cluster.start(first)
        load.end()
        await wait_until(lambda: load.recorder.in_flight == 0, what="the last answers")
        assert load.verdict().kind is VerdictKind.LINEARIZABLE


async def test_a_leader_hands_over_on_request(tmp_path: Path) -> None:
    async with running_cluster(tmp_path, timing=PATIENT) as running:
        leader, ballot = running.observer.leader, running.observer.ballot
        assert leader is not None
        target = running.followers()[0]
        assert await transfer(running, target, target) == TransferReply(
            f"replica {target} does not lead: replica {leader} does"
        )
        assert await transfer(running, leader, target) == TransferReply("")
        with trio.fail_after(TIMEOUT_S):
            assert await running.observer.wait_leader(above=ballot) == target


async def transfer(running: Running, asked: ReplicaId, to: ReplicaId) -> TransferReply:
    """Ask one replica to let another one lead."""
    address = running.cluster.config.replica(asked).client_address
    reply = await request_change(address, "test", to)
    assert isinstance(reply, TransferReply)
    return reply


def log_of(running: Running, replica: ReplicaId) -> str:
    return running.cluster.log_of(replica).read_text()
