"""What one replica has on its disk counts up to the first hole, whether or not it knew it to be chosen."""

from contextlib import AsyncExitStack
from pathlib import Path

import pytest
import trio
from trio.testing import MockClock

from gong.clients.admin.cluster_status import check_is_lost
from gong.clients.admin.errors import AdminError
from gong.input_errors import InputError
from gong.node.config import load_config
from gong.node.core.ballot import Ballot
from gong.node.core.log import Batch, Entry
from gong.node.core.multipaxos.messages import AcceptRecord, ChosenRecord
from gong.node.protocols.multipaxos import MULTIPAXOS
from gong.node.rescue import state_on_disk
from gong.node.runtime.persistence.disk import OsDisk
from gong.node.runtime.persistence.journal import open_journal
from gong.node.types import OPEN_SESSION, ClientId, Command, ReplicaId, RequestNumber
from gong.node.wire.kv import Put, encode_operation
from gong.node.wire.messages import StatusReply
from tests.support.node.streams import Talker, fake_network
from tests.support.processes import write_config

ONE = ReplicaId(1)


def accepted(slot: int) -> AcceptRecord:
    """The first slot opens a session, and the others write a key each."""
    client, number, body = ClientId(7), OPEN_SESSION, b""
    if slot > 1:
        client, number = ClientId(1 << 20), RequestNumber(slot)
        body = encode_operation(Put(f"k{slot}", "v"))
    command = Command(client=client, number=number, answered=RequestNumber(0), body=body)
    return AcceptRecord(Entry(slot, Ballot(1, ONE), Batch((command,))))


def test_accepted_entries_count_up_to_the_first_gap(tmp_path: Path) -> None:
    config = load_config(write_config(tmp_path / "cluster.toml", replicas=3))
    with pytest.raises(InputError, match="no such file or directory"):
        state_on_disk(config, ONE)
    journal, _ = open_journal(OsDisk(), config.journal_path(ONE), config.journal_owner(ONE), ONE)
    records = [accepted(1), accepted(2), ChosenRecord(2), accepted(3), accepted(4), accepted(6)]
    journal.append([MULTIPAXOS.record_codec.encode(record) for record in records])
    journal.sync()
    journal.close()
    slot, found = state_on_disk(config, ONE)
    assert slot == 4
    assert [pair for some in found for pair in some] == [("k2", "v"), ("k3", "v"), ("k4", "v")]
    assert [path.name for path in config.data_dir.iterdir()] == ["replica-1"], "no copy is left"


async def test_a_majority_that_is_slow_to_answer_is_not_lost(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, autojump_clock: MockClock
) -> None:
    config = load_config(write_config(tmp_path / "cluster.toml", replicas=3))
    network = fake_network(monkeypatch)
    status = StatusReply(ONE, "follower", 1, ONE, ONE, 0, 0, 0)

    async def answer_late(talker: Talker) -> None:
        await talker.hear()
        await talker.hear()
        await trio.sleep(2)
        await talker.say(status)

    async with AsyncExitStack() as running:
        for each in config.replicas[:2]:
            await running.enter_async_context(network.serve(each.client_address, answer_late))
        with pytest.raises(
            AdminError, match="2 of 3 replicas are running, so the majority is not lost"
        ):
            await check_is_lost([config.group(0)])
