"""Mistakes that operators make: what was acknowledged stays, or nobody answers; in any order of starting."""

import shutil
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
import trio

from tests.support.node.machines import Machines, open_machines
from tests.support.processes import TIMEOUT_S, wait_until

pytestmark = [pytest.mark.process, pytest.mark.slow]

SMALL_SNAPSHOTS = "[snapshots]\nslots = 5"
REFUSAL_S = 2.0
"""Without an answer for so long, there is none."""


@pytest.fixture
async def machines(tmp_path: Path) -> AsyncIterator[Machines]:
    async with open_machines(tmp_path) as opened:
        yield opened


async def three_with_a_write(machines: Machines, settings: str = "") -> None:
    """Replica 3 is down when 1 and 2 acknowledge it; then the power fails."""
    for number in (1, 2, 3):
        machines.write_file(number, (1, 2, 3), settings)
    await machines.start(1, 2, 3)
    await machines.put("paid", "no", 1, 2, 3)
    for number in range(8):
        await machines.put("fill", str(number), 1, 2, 3)
    await machines.kill(3)
    await machines.put("paid", "yes", 1, 2)
    await machines.kill(1, 2)


async def answers(
    machines: Machines, *numbers: int, timeout_s: float = TIMEOUT_S
) -> set[str | None]:
    """What each of them says, asked at the same time."""
    found: set[str | None] = set()

    async def ask(number: int) -> None:
        found.add(await machines.read("paid", number, timeout_s=timeout_s))

    async with trio.open_nursery() as asking:
        for number in numbers:
            asking.start_soon(ask, number)
    return found


async def assert_nobody_errs(machines: Machines, *numbers: int) -> None:
    """They know of the write, or do not answer: as long as they wait for others, they would for ever."""
    assert await answers(machines, *numbers, timeout_s=REFUSAL_S) <= {"yes", "refused"}


@pytest.mark.parametrize("order", [(2, 3, 1), (3, 2, 1), (1, 2, 3)])
@pytest.mark.parametrize("what", ["directory", "journal"])
async def test_a_wiped_disk_takes_no_acknowledged_write_with_it(
    machines: Machines, order: tuple[int, ...], what: str
) -> None:
    await three_with_a_write(machines, SMALL_SNAPSHOTS)
    if what == "directory":
        machines.wipe(2)
    else:
        assert list(machines.data(2).glob("snapshot-*"))
        (machines.data(2) / "journal").write_bytes(b"")
    for number in order[:2]:
        await machines.start(number)
    await assert_nobody_errs(machines, *order[:2])
    await machines.start(order[2])
    await machines.running[2].wait_said("votes again")
    await machines.put("new", "1", 1, 2, 3)
    assert await answers(machines, 1, 2, 3) == {"yes"}


@pytest.mark.parametrize("order", [(2, 3, 1), (1, 2, 3), (3, 1, 2)])
async def test_editing_the_config_does_not_grow_one_replica_to_three(
    machines: Machines, order: tuple[int, ...]
) -> None:
    machines.write_file(1, [1])
    await machines.start(1)
    await machines.put("paid", "yes", 1)
    await machines.kill(1)
    for number in order:
        machines.write_file(number, (1, 2, 3))
        await machines.start(number)
        await assert_nobody_errs(machines, *machines.running)
    for number in (2, 3):
        assert await machines.running[number].wait_end() == 254
        assert (
            f"replica {number} is in its configuration file but is not a member"
            in machines.running[number].said
        )
        command = f"gong admin --endpoints {machines.client_address(1)} add {number} "
        assert command + str(machines.client_address(number)) in machines.running[number].said
    assert await machines.read("paid", 1) == "yes"


@pytest.mark.parametrize("order", [(4, 5, 3, 1, 2), (3, 4, 5, 1, 2), (1, 2, 3, 4, 5)])
async def test_editing_the_config_does_not_grow_three_replicas_to_five(
    machines: Machines, order: tuple[int, ...]
) -> None:
    """With 3, which does not know of the write, two new ones would be a majority of five."""
    await three_with_a_write(machines)
    for number in order:
        machines.write_file(number, (1, 2, 3, 4, 5))
        await machines.start(number)
    await assert_nobody_errs(machines, *order[:3])
    for number in (4, 5):
        assert await machines.running[number].wait_end() == 254
    await machines.put("new", "1", 1, 2, 3)
    assert await answers(machines, 1, 2, 3) == {"yes"}


@pytest.mark.parametrize("protocol", ["multipaxos", "epaxos", "spaxos"])
async def test_an_old_copy_of_a_directory_is_noticed(
    machines: Machines, tmp_path: Path, protocol: str
) -> None:
    for number in (1, 2, 3):
        machines.write_file(number, (1, 2, 3), f'protocol = "{protocol}"')
    await machines.start(1, 2, 3)
    await machines.put("paid", "no", 1, 2, 3)
    await machines.kill(1)
    shutil.copytree(machines.data(1), tmp_path / "copy")
    await machines.start(1)
    await machines.kill(2)
    await machines.put("paid", "yes", 1, 3)  # not without the vote of 1
    await machines.kill(1)
    shutil.move(machines.data(1), tmp_path / "newest")
    shutil.copytree(tmp_path / "copy", machines.data(1))
    await machines.start(1)
    assert await machines.running[1].wait_end() == 1
    assert "the data directory of replica 1 is an old copy" in machines.running[1].said
    machines.wipe(1)
    if protocol == "spaxos":
        assert "Put the directory back as it was" in machines.running[1].said
        shutil.move(tmp_path / "newest", machines.data(1))
    await machines.start(1, 2)
    if protocol != "spaxos":
        await machines.running[1].wait_said("votes again")
    for number in (1, 2, 3):
        await machines.put("new", "1", number)
    assert await answers(machines, 1, 2, 3) == {"yes"}


async def vote_until_remembered(machines: Machines, number: int, other: int) -> None:
    """The file beside its directory is written a while after a vote. The first change may have been under way before."""
    file = machines.data(number).with_name(f"heard-{number}")

    def content() -> bytes:
        return file.read_bytes() if file.exists() else b""

    with trio.fail_after(TIMEOUT_S):
        for _ in range(2):
            before = content()
            while content() == before:
                await machines.put("fill", "more", number, other)


@pytest.mark.parametrize("protocol", ["multipaxos", "epaxos", "spaxos"])
async def test_a_stale_data_directory_is_detected_while_up_to_date_peers_are_down(
    machines: Machines, tmp_path: Path, protocol: str
) -> None:
    """1 is down that knows of the write, and 3 was down when 2 voted for it."""
    for number in (1, 2, 3):
        machines.write_file(number, (1, 2, 3), f'protocol = "{protocol}"')
    await machines.start(1, 2, 3)
    await machines.put("paid", "no", 1, 2, 3)
    await machines.kill(2)
    shutil.copytree(machines.data(2), tmp_path / "copy")
    await machines.start(2)
    await machines.kill(3)
    await machines.put("paid", "yes", 1, 2)
    await vote_until_remembered(machines, 2, 1)
    await machines.kill(1, 2)
    shutil.move(machines.data(2), tmp_path / "newest")
    shutil.copytree(tmp_path / "copy", machines.data(2))
    await machines.start(2, 3)
    assert await machines.running[2].wait_end() == 1
    assert "the data directory of replica 2 is an old copy" in machines.running[2].said
    await assert_nobody_errs(machines, 3)
    machines.wipe(2)
    if protocol == "spaxos":
        shutil.move(tmp_path / "newest", machines.data(2))
    await machines.start(2, 1)
    await machines.put("new", "1", 1, 2, 3)
    assert await answers(machines, 1, 2, 3) == {"yes"}


async def test_a_new_cluster_waits_for_all_members_and_names_the_missing_ones(
    machines: Machines,
) -> None:
    for number in (1, 2, 3):
        machines.write_file(number, (1, 2, 3))
    await machines.start(1, 2)
    await machines.running[1].wait_said("no answer from replica 3")
    await machines.start(3)
    await machines.put("k", "v", 1, 2, 3)


async def test_replicas_with_different_lease_settings_reject_each_other(machines: Machines) -> None:
    for number in (1, 2, 3):
        machines.write_file(number, (1, 2, 3), "[timing]\nlease_ticks = 20")
    await machines.start(1, 2, 3)
    await machines.put("k", "v", 1, 2, 3)
    await machines.kill(3)
    machines.write_file(3, (1, 2, 3), "[timing]\nlease_ticks = 10")
    await machines.start(3)
    await wait_until(
        lambda: "leases: of 100 ms" in machines.running[1].said, what="both values in the log"
    )
    line = next(line for line in machines.running[1].said.splitlines() if "100 ms" in line)
    assert "of 200 ms" in line
    await machines.put("k", "w", 1, 2)
    assert await machines.read("k", 3, timeout_s=REFUSAL_S) == "refused"


async def test_a_lost_disk_is_refused_if_the_protocol_cannot_recover_from_it(
    machines: Machines,
) -> None:
    await three_with_a_write(machines, 'protocol = "spaxos"')
    machines.wipe(2)
    await machines.start(1, 2, 3)
    assert await machines.running[2].wait_end() == 254
    assert "cannot rejoin without its disk" in machines.running[2].said
    assert await answers(machines, 1, 3) == {"yes"}
