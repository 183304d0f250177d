"""The switch between namespaces: what it does to packets, from a seed."""

import struct
from collections import Counter

import pytest

from gong.harness.cluster.network.switch import CLIENTS_OCTET, Switch, reset_of

FIN, SYN, RST, ACK = 0x01, 0x02, 0x04, 0x10


def _packet(
    source: int, target: int, *, flags: int = ACK, number: int = 7, port: int = 5000
) -> bytes:
    addresses = bytes((127, 9, 9, source or CLIENTS_OCTET, 127, 9, 9, target or CLIENTS_OCTET))
    ports = (port, 80) if source < target else (80, port)
    head = struct.pack(">BBHHHBBH", 0x45, 0, 40, 0, 0, 64, 6, 0) + addresses
    return head + struct.pack(">HHIIBBHHH", *ports, number, 1000 + number, 80, flags, 0, 0, 0)


def _number(packet: bytes) -> int:
    (number,) = struct.unpack(">I", packet[24:28])
    return int(number)


class _Played:
    """A switch between the clients and two nodes, with a clock of its own, and what it delivered."""

    def __init__(self, seed: int = 1) -> None:
        self.arrived: list[tuple[int, bytes]] = []
        self.switch = Switch(2, seed, lambda target, packet: self.arrived.append((target, packet)))

    def send(self, count: int, source: int = 1, target: int = 2, *, now: float = 0.0) -> list[int]:
        """Send numbered packets, wait for all, and tell which arrived, in their order."""
        self.arrived.clear()
        for number in range(count):
            self.switch.take(source, _packet(source, target, number=number), now)
        self.switch.deliver_due(now + 100)
        assert {end for end, _ in self.arrived} <= {target}
        return [_number(packet) for _, packet in self.arrived]


def test_a_healthy_link_delivers_each_packet_at_once_to_its_target_only() -> None:
    played = _Played()
    assert played.send(10) == list(range(10))
    assert played.send(3, 0, 2) == [0, 1, 2]
    assert played.send(3, 2, 0) == [0, 1, 2]
    assert played.switch.hits == 0


def test_a_cut_goes_one_way_until_it_heals() -> None:
    played = _Played()
    played.switch.cut(1, 2)
    assert played.send(5) == []
    assert played.switch.hits == 5
    assert played.send(5, 2, 1) == list(range(5))
    assert played.send(5, 0, 2) == list(range(5))
    played.switch.heal()
    assert played.send(5) == list(range(5))
    assert played.switch.hits == 5


def test_healing_delivers_the_last_blocked_packet_of_each_connection_at_once() -> None:
    played = _Played()
    played.switch.cut(1, 2)
    for number in range(3):
        played.switch.take(1, _packet(1, 2, number=number), 0.0)
        played.switch.take(1, _packet(1, 2, number=10 + number, port=5001), 0.0)
    played.switch.take(0, _packet(0, 2), 0.0)  # was not cut: arrives once
    played.switch.heal()
    assert [(end, _number(packet)) for end, packet in played.arrived] == [(2, 7), (2, 2), (2, 12)]
    played.switch.heal()
    assert len(played.arrived) == 3


def test_a_connection_that_has_ended_cannot_be_broken() -> None:
    played = _Played()

    def exchange(*flags: tuple[int, int]) -> int:
        for sender, flag in flags:
            played.switch.take(sender, _packet(sender, 3 - sender, flags=flag), 0.0)
        before = played.switch.hits
        played.switch.break_connections(1, 2, 0.0)
        return played.switch.hits - before

    assert exchange((1, SYN), (2, SYN | ACK), (1, FIN | ACK), (2, FIN | ACK), (1, ACK)) == 0
    assert exchange((1, SYN), (2, RST | ACK)) == 0, "refused"
    assert exchange((1, SYN), (2, SYN | ACK), (1, FIN | ACK), (2, ACK)) == 2, "2 may still talk"


def test_a_slow_line_keeps_the_order_and_the_time() -> None:
    played = _Played()
    played.switch.slow(1, 2, 0.5, 0.2)
    for number in range(100):
        played.switch.take(1, _packet(1, 2, number=number), 10.0)
    due = played.switch.deliver_due(10.0)
    assert played.arrived == []
    assert 10.5 <= due <= 10.7
    played.switch.deliver_due(10.4)
    assert played.arrived == []
    played.switch.deliver_due(10.7)
    assert [_number(packet) for _, packet in played.arrived] == list(range(100))


@pytest.mark.parametrize(("lose", "duplicate"), [(0.3, 0.0), (0.0, 0.3)])
def test_loss_and_duplication_match_their_rates_and_are_fixed_by_the_seed(
    lose: float, duplicate: float
) -> None:
    runs = []
    for seed in (1, 1, 2):
        played = _Played(seed)
        played.switch.disturb(1, 2, lose, duplicate, 0.0)
        runs.append(played.send(1000))
        copies = Counter(runs[-1])
        assert set(copies.values()) <= {1, 2}
        changed = 1000 - len(copies) if lose else sum(copies.values()) - 1000
        assert 240 < changed < 360
        assert played.switch.hits == changed
    assert runs[0] == runs[1] != runs[2]


def test_links_are_independent_of_each_other() -> None:
    quiet, busy = _Played(), _Played()
    for played in (quiet, busy):
        played.switch.disturb(1, 2, 0.5, 0.0, 0.0)
        played.switch.disturb(2, 1, 0.5, 0.0, 0.0)
    busy.send(100, 2, 1)
    assert quiet.send(100) == busy.send(100)


def test_later_packets_overtake_a_delayed_packet_and_none_is_lost() -> None:
    played = _Played()
    played.switch.disturb(1, 2, 0.0, 0.0, 0.2)
    arrived = played.send(100)
    assert arrived != sorted(arrived)
    assert sorted(arrived) == list(range(100))


def test_both_ends_of_a_broken_connection_are_reset_and_new_connections_work() -> None:
    played = _Played()
    played.switch.take(1, _packet(1, 2), 0.0)
    played.switch.take(2, _packet(2, 1), 0.0)
    played.switch.take(0, _packet(0, 2), 0.0)
    played.arrived.clear()
    played.switch.break_connections(2, 1, 0.0)
    assert sorted(end for end, _ in played.arrived) == [1, 2]
    assert all(packet[33] == RST for _, packet in played.arrived)
    assert played.switch.hits == 2

    # Who has not heard it is told again, with the number that it expects.
    played.arrived.clear()
    played.switch.take(1, _packet(1, 2, number=50), 0.0)
    ((told, reset),) = played.arrived
    assert (told, _number(reset)) == (1, 1050)

    played.arrived.clear()
    played.switch.take(1, _packet(1, 2, flags=SYN), 0.0)
    played.switch.take(2, _packet(2, 1, flags=SYN | ACK), 0.0)
    played.switch.take(1, _packet(1, 2), 0.0)
    assert [end for end, _ in played.arrived] == [2, 1, 2]
    assert not any(packet[33] & RST for _, packet in played.arrived)
    assert played.send(1, 0, 2) == [0]


def test_a_reset_does_not_cross_a_cut() -> None:
    played = _Played()
    played.switch.take(1, _packet(1, 2), 0.0)
    played.switch.take(2, _packet(2, 1), 0.0)
    played.switch.cut(2, 1)
    played.arrived.clear()
    played.switch.break_connections(1, 2, 0.0)
    assert [end for end, _ in played.arrived] == [2]
    played.switch.heal()
    played.switch.take(1, _packet(1, 2), 0.0)
    assert [(end, packet[33]) for end, packet in played.arrived] == [(2, RST), (1, RST)]


def test_a_reset_has_the_checksums_that_a_kernel_asks_for() -> None:
    reset = reset_of(_packet(1, 2))
    assert reset[12:20] == bytes((127, 9, 9, 2, 127, 9, 9, 1))
    assert _sum(reset[:20]) == 0xFFFF
    assert _sum(reset[12:20] + struct.pack(">HH", 6, 20) + reset[20:]) == 0xFFFF


def _sum(data: bytes) -> int:
    total = sum(struct.unpack(f">{len(data) // 2}H", data))
    return (total & 0xFFFF) + (total >> 16)


@pytest.mark.parametrize("packet", [b"\x60" + bytes(47), _packet(1, 9), _packet(1, 1)])
def test_a_packet_for_an_unknown_address_is_dropped(packet: bytes) -> None:
    played = _Played()
    played.switch.take(1, packet, 0.0)
    assert played.arrived == []
