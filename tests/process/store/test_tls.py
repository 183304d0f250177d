"""Real clusters that speak TLS: with kills, with wrong and renewed certificates, and made as the page says."""

import json
import re
import shutil
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
import trio
import trustme

from gong.clients.trust import Trust, speaking_tls
from gong.node.types import ReplicaId
from gong.node.wire.framing import FrameDecoder, frame
from gong.node.wire.messages import FRAME_BYTES_MAX, HANDSHAKE_CODEC, Goodbye, PeerHello
from gong.node.wire.preface import Speaker, preface
from tests.support.needed import is_missing
from tests.support.node.certificates import in_one_file, issue
from tests.support.node.machines import Machines, open_machines
from tests.support.processes import gong, wait_until

pytestmark = [pytest.mark.process, pytest.mark.slow]

SETTINGS = """[tls]
certificate = "tls/{server}.pem"
key = "tls/{server}.key"
authority = "tls/authority.pem"
"""


@pytest.fixture
async def machines(tmp_path: Path) -> AsyncIterator[Machines]:
    async with open_machines(tmp_path) as opened:
        yield opened


def certify(directory: Path, number: int, authority: trustme.CA) -> None:
    """Give one machine what it shows; moved into place, as whoever renews files does."""
    name = f"replica-{number}"
    place = directory / str(number) / "tls"
    place.mkdir(exist_ok=True)
    issue(authority, directory / "new", name, f"{name}.test")
    for file in ("authority.pem", f"{name}.key", f"{name}.pem"):
        (directory / "new" / file).replace(place / file)


async def test_a_wrong_certificate_is_reported_everywhere_and_replaced_without_a_restart(
    tmp_path: Path, machines: Machines
) -> None:
    ours, others = trustme.CA(), trustme.CA()
    for number in (1, 2, 3):
        machines.write_file(number, (1, 2, 3), SETTINGS)
        certify(tmp_path, number, others if number == 3 else ours)
    me = in_one_file(issue(ours, tmp_path / "alice", "alice", "alice"), tmp_path / "me.pem")
    await machines.start(1, 2, 3)
    one = machines.running[1]
    await one.wait_said("replica 3: its certificate comes from an authority that is not trusted")
    asked = "admin", "--replica", machines.client_address(1), "--tls", me, "status"
    status = await gong(*asked)
    assert "is not trusted here" in status.out + status.err, status

    certify(tmp_path, 3, ours)
    with speaking_tls(me):
        await machines.put("colour", "blue", 1, 2, 3)
        # A new connection meets the new certificate, and a link that breaks says what is wrong.
        certify(tmp_path, 3, others)
        await machines.kill(2)
        await machines.start(2)
        await machines.running[2].wait_said("no link to replica 3: its certificate comes from")
        status = await gong(*asked)
        (line,) = re.findall("^replica 3 is unreachable: .*", status.out, re.MULTILINE)
        assert "its certificate comes from an authority that is not trusted here" in line
        certify(tmp_path, 3, ours)
        assert await machines.read("colour", 1) == "blue"
    assert machines.running[2].said.count("no link to replica 3") == 1
    without = await gong(*asked[:3], "status")
    assert without.code == 1
    assert "this port speaks TLS, and was spoken to without it" in without.err


async def test_a_client_certificate_does_not_authenticate_a_replica(
    tmp_path: Path, machines: Machines
) -> None:
    ours = trustme.CA()
    machines.write_file(1, (1,), SETTINGS)
    certify(tmp_path, 1, ours)
    alice = Trust(in_one_file(issue(ours, tmp_path / "alice", "alice", "alice"), tmp_path / "me"))
    await machines.start(1)
    await machines.running[1].wait_said("serves")
    host, port = machines.peer_address(1)
    stream = await alice.call(await trio.open_tcp_stream(host, port), cluster="test")
    hello = PeerHello("test", ReplicaId(2), ReplicaId(1), 1, "127.0.0.1:1", "127.0.0.1:2")
    async with stream:
        data = frame(HANDSHAKE_CODEC.encode(hello), FRAME_BYTES_MAX)
        await stream.send_all(preface(Speaker.PEER) + data)
        decoder = FrameDecoder(FRAME_BYTES_MAX)
        while (payload := decoder.next_frame()) is None:
            decoder.receive_data(bytes(await stream.receive_some()))
    answer = HANDSHAKE_CODEC.decode(payload)
    assert answer == Goodbye("the certificate is for alice, not for replica-2.test")
    await wait_until(lambda: "not for replica-2.test" in machines.running[1].said, what="its log")


async def test_tls_can_be_enabled_one_replica_at_a_time(tmp_path: Path, machines: Machines) -> None:
    ours = trustme.CA()
    for number in (1, 2, 3):
        machines.write_file(number, (1, 2, 3))
        certify(tmp_path, number, ours)
    await machines.start(1, 2, 3)
    await machines.put("colour", "blue", 1, 2, 3)
    for number in (1, 2, 3):
        machines.write_file(number, (1, 2, 3), SETTINGS + 'clients = "any"')
        await machines.stop(number)
        await machines.start(number)
        await machines.put("step", str(number), 1, 2, 3)
        if number == 1:
            # The others can do without it. They knock again and again, and will as long as they speak no TLS.
            await machines.running[1].wait_said("speaks TLS, and was spoken to without it")
    for number in (1, 2, 3):
        assert await machines.read("colour", number) == "blue"


async def test_no_write_is_lost_under_tls_while_leaders_are_killed(tmp_path: Path) -> None:
    if shutil.which("openssl") is None:
        is_missing("openssl is not installed")
    run = await gong(
        "run", "--tls", "--replicas", 3, "--clients", 5, "--rate", 100, "--time-limit", 8,
        "--nemesis", "kill-leader", "--nemesis-interval", 2, "--out", tmp_path, "--json",
    )  # fmt: skip
    assert run.code == 0, run
    assert json.loads(run.out)["verdict"] == "linearizable"
