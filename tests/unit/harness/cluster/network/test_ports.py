"""Ports for replicas: free, different, and not where the system takes ports for connections."""

import socket
import subprocess
import sys
from pathlib import Path
from random import Random

import pytest

from gong.harness.cluster.network import ports
from gong.harness.cluster.network.ports import free_ports


def test_ports_are_different_and_can_be_bound() -> None:
    found = free_ports(11, Random(1))
    assert len(set(found)) == 11
    with socket.create_server(("127.0.0.1", found[0])):
        pass


def test_a_port_in_use_is_skipped() -> None:
    taken = free_ports(1, Random(1))[0]
    with socket.create_server(("127.0.0.1", taken)):
        assert taken not in free_ports(5, Random(1))


def test_no_port_is_one_that_an_outgoing_connection_could_take() -> None:
    lowest = int(Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()[0])
    assert max(free_ports(50, Random(2))) < lowest


def test_a_system_that_does_not_say_its_range_still_gives_ports(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setattr(ports, "_EPHEMERAL", tmp_path / "missing")
    assert min(free_ports(5, Random(1))) >= 10_000
    (tmp_path / "low").write_text("1500\t60000\n")
    monkeypatch.setattr(ports, "_EPHEMERAL", tmp_path / "low")
    assert max(free_ports(5, Random(1))) < 1500


def test_ports_reserved_by_another_process_are_not_reused_while_still_unbound() -> None:
    program = """
import sys
from random import Random
from gong.harness.cluster.network.ports import free_ports
print(*free_ports(20, Random(1)), flush=True)
sys.stdin.read()
"""
    command = [sys.executable, "-P", "-c", program]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as other:
        assert other.stdout is not None
        theirs = {int(port) for port in other.stdout.readline().split()}
        assert len(theirs) == 20
        assert theirs.isdisjoint(free_ports(20, Random(1)))
        other.communicate()


def test_the_same_process_gives_a_port_again_as_late_as_it_can() -> None:
    found = [free_ports(10, Random(1)) for _ in range(10)]
    assert len({port for ports in found for port in ports}) == 100


def test_a_server_may_use_the_ports_near_its_own(monkeypatch) -> None:
    # A port that another program holds counts towards the fifteen.
    monkeypatch.setattr(ports, "_bind", lambda _port, **_: True)
    found = ports._Ports(10_000, 30_000).take(15, Random(1))
    distances = {first - second for first in found for second in found}
    assert distances.isdisjoint([*range(1, 11), 100])
