"""Scenarios for the supervisor's links, which `test_virtual_sockets.py` runs in virtual time."""

import errno
import select
import socket
import struct
import subprocess
import sys
import time
from contextlib import suppress
from inspect import iscoroutinefunction
from itertools import permutations
from math import inf
from pathlib import Path
from random import Random

import trio

from gong.harness.cluster.calls.journal import Journal, read_calls
from gong.harness.cluster.calls.tracking import Calls
from gong.harness.cluster.network.interface import CLIENTS
from gong.harness.cluster.network.proxies import open_proxies
from gong.harness.cluster.network.routed import RoutedProxies

HOST = "127.0.0.1"
UDP_SEGMENT = 103
NODE = """
import ctypes, os, socket, struct, sys

def send_batch(s, *ports):
    names = [struct.pack("<H", 2) + struct.pack(">H4B8x", port, 127, 0, 0, 1) for port in ports]
    places = [ctypes.cast(name, ctypes.c_void_p).value for name in names]
    headers = ctypes.create_string_buffer(b"".join(struct.pack("PI52x", at, 16) for at in places))
    assert ctypes.CDLL(None).sendmmsg(s.fileno(), headers, len(ports), 0) == len(ports)

orders = socket.socket(fileno=0)
while (order := socket.recv_fds(orders, 1000, 1))[0]:
    with socket.socket(fileno=order[1][0]) as s:
        exec(order[0])
    orders.send(b".")
"""


class Nodes:
    """A socket belongs to the node that binds or connects it, so only those calls run there."""

    def __init__(self, network):
        self.orders = {}
        for node in 1, 2, 3:
            self.orders[node], theirs = socket.socketpair()
            command = [*network.inside(node), sys.executable, "-S", "-c", NODE]
            subprocess.Popen(command, stdin=theirs)

    def run(self, node, sock, code):
        socket.send_fds(self.orders[node], [code.encode()], [sock.fileno()])
        assert self.orders[node].recv(1)
        return sock

    def listen(self, node, host=HOST):
        made = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET)
        return self.run(node, made, f"s.bind(({host!r}, 0)); s.listen()")

    def call(self, node, listener):
        made = socket.socket(listener.family)
        made.setblocking(False)
        return self.run(node, made, f"s.connect_ex({listener.getsockname()})")

    def connect(self, source, target, host=HOST):
        listener = self.listen(target, host)
        caller = self.call(source, listener)
        assert caller.getpeername() == listener.getsockname()
        return caller, listener.accept()[0]

    def bind(self, node, host=HOST):
        made = socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET, socket.SOCK_DGRAM)
        return self.run(node, made, f"s.bind(({host!r}, 0))")


def heard(sock, within_s=0.5):
    """Return the next bytes, "reset", "timed out", or None after a silence."""
    sock.settimeout(within_s)
    try:
        return sock.recv(1 << 20)
    except TimeoutError as error:
        return "timed out" if error.errno == errno.ETIMEDOUT else None
    except ConnectionResetError:
        return "reset"


def keep_alive(sock, **options):
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for name, value in options.items():
        sock.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)


def hosts():
    with suppress(OSError), socket.create_server(("::1", 0), family=socket.AF_INET6):
        return HOST, "0.0.0.0", "::1", "::ffff:127.0.0.2"
    return HOST, "0.0.0.0"


async def an_open_link_needs_no_task_and_a_cut_holds_one_direction(network, nodes):
    (caller, callee), (other, its_callee) = nodes.connect(1, 2), nodes.connect(3, 2)
    network.cut(1, 2)
    for end in caller, callee, other:
        end.send(b"a")
    assert [heard(end) for end in (caller, callee, its_callee)] == [b"a", None, b"a"]
    caller.close()
    network.heal()
    network.cut(1, 2)
    assert (heard(callee), network.hits) == (None, 1)
    network.heal()
    assert (heard(callee), heard(callee)) == (b"a", b"")
    await trio.sleep(1)
    assert network.connected == {(1, 2), (3, 2)}


async def a_handshake_waits_for_the_heal(network, nodes):
    for host in hosts():
        listener = nodes.listen(2, host)
        network.cut(2, 1)
        nodes.call(1, listener).close()
        caller = nodes.call(1, listener)
        assert select.select([listener], [caller], [], 60) == ([], [], [])
        network.heal()
        listener.accept()[0].send(b"a")
        assert heard(caller) == b"a"


async def clients_have_links_that_open_and_close_with_their_port(network, nodes):
    listener = nodes.listen(1)
    address = HOST, int(network.way(CLIENTS, 1, listener.getsockname()[1]).split(":")[1])
    network.cut(1, CLIENTS)
    client, check = map(socket.create_connection, (address, listener.getsockname()))
    listener.accept()[0].send(b"a")
    assert (heard(client), heard(check)) == (None, b"a")
    network.heal()
    listener.accept()[0].send(b"b")
    assert heard(client) == b"b"
    listener.close()
    assert socket.socket().connect_ex(address) == errno.ECONNREFUSED


async def a_long_stream_survives_faults_and_waits_for_its_reader(network, nodes):
    caller, callee = nodes.connect(1, 2)
    data, sent, received = memoryview(Random(1).randbytes(8 << 20)), 0, bytearray()
    network.slow(1, 2, delay_s=0.01, jitter_s=0.1)
    while len(received) < len(data):
        while sent < len(data) and select.select([], [caller], [], 1)[1]:
            sent += caller.send(data[sent:])
        assert received or sent < len(data)
        received += heard(callee)
        network.cut(1, 2)
        received += heard(callee) or b""
        network.heal()
    assert received == data


async def a_slow_link_delays_and_tells_the_taps(network, nodes):
    caller, callee = nodes.connect(1, 2)
    tapped: list[object] = []
    network.taps.append(lambda *what: tapped.append(what))
    network.slow(1, 2, delay_s=0.8)
    caller.send(b"a")
    assert (heard(callee), heard(callee)) == (None, b"a")
    await trio.sleep(1)
    assert tapped == [(1, 2, "")]


async def a_slow_link_counts_sizes_and_reports_a_large_message_in_flight(network, nodes):
    caller, callee = nodes.connect(1, 2)
    reported: list[object] = []

    def reset(*link):
        reported.append(link)
        network.break_connections(*link)

    network.sizes.take()
    network.slow(1, 2, delay_s=0.01)
    with network.sizes.listening(2048, reset):
        for size, outcome in (300, bytes(300)), (2047, bytes(2047)), (2048, "reset"):
            caller.send(bytes(size))
            await trio.sleep(1)
            assert heard(callee) == outcome
    assert reported == [(1, 2)]
    assert network.sizes.take() == {(1, 2, 256): 1, (1, 2, 1024): 1, (1, 2, 2048): 1}
    assert not network.sizes.take()


async def resets_cross_only_open_links(network, nodes):
    caller, callee = nodes.connect(1, 2)
    network.cut(2, 1)
    network.break_connections(2, 1)
    assert (heard(caller), heard(callee)) == (None, "reset")
    network.heal()
    assert heard(caller) == "reset"
    caller, callee = nodes.connect(1, 2)
    network.cut(2, 1)
    callee.send(b"a")
    callee.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    callee.close()
    caller.send(b"too late")
    assert heard(caller) is None
    network.heal()
    assert (heard(caller), heard(caller)) == (b"a", "reset")


async def the_timeouts_of_tcp_run_during_a_cut(network, nodes):
    caller, callee = nodes.connect(1, 2)
    caller.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, 3000)
    keep_alive(callee, TCP_KEEPIDLE=3, TCP_KEEPINTVL=3, TCP_KEEPCNT=3)
    assert heard(callee, 100) is None
    network.cut(1, 2)
    assert heard(caller, 5) is None
    caller.send(b"a")
    assert (heard(caller, 2.8), heard(caller)) == (None, "timed out")
    # The last probe that got a response was sent 1 s before the cut.
    assert (heard(callee, 2.8), heard(callee)) == (None, "timed out")


async def a_half_open_connection_ends_when_linux_would_end_it(network, nodes):
    for options, is_sending, seconds in (
        ({}, False, 7200 + 9 * 75),
        ({}, True, 924.6),
        ({"TCP_KEEPIDLE": 5, "TCP_KEEPINTVL": 2, "TCP_KEEPCNT": 3}, False, 11),
        ({"TCP_KEEPIDLE": 5, "TCP_KEEPINTVL": 2, "TCP_KEEPCNT": 3}, True, 924.6),
        ({"TCP_KEEPIDLE": 1, "TCP_KEEPINTVL": 11, "TCP_USER_TIMEOUT": 5000}, False, 12),
        ({"TCP_KEEPIDLE": 5, "TCP_KEEPINTVL": 10, "TCP_USER_TIMEOUT": 30_000}, False, 35),
        ({"TCP_USER_TIMEOUT": 4000}, True, 4),
    ):
        caller, callee = nodes.connect(1, 2)
        keep_alive(caller, **options)
        assert network.silence(1, 2) >= 1
        if is_sending:
            caller.send(b"a")
        assert (heard(caller, seconds - 0.2), heard(caller)) == (None, "timed out"), options
        caller.close()
        assert heard(callee, 10_000) is None


async def a_timeout_is_reported_once_by_any_call(network, nodes):
    def pending(end):
        raise OSError(end.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR), "")

    for call, after_s in (
        (pending, 3),
        (lambda end: end.send(b"a"), 3),
        (lambda end: end.recv(1), 0),
    ):
        caller, _callee = nodes.connect(1, 2)
        caller.setblocking(True)
        keep_alive(caller, TCP_KEEPIDLE=1, TCP_KEEPINTVL=1, TCP_KEEPCNT=1)
        network.silence(1, 2)
        await trio.sleep(after_s)
        try:
            call(caller)
        except OSError as error:
            number = error.errno
        else:
            number = 0
        assert (number, caller.recv(1)) == (errno.ETIMEDOUT, b"")


async def after_a_silence_only_data_and_probes_get_a_reset(network, nodes):
    pairs = [nodes.connect(1, 2) for _ in range(4)]
    (reader, its_peer), (sender, _), (prober, _), (slow_prober, _) = pairs
    keep_alive(prober, TCP_KEEPIDLE=4, TCP_KEEPINTVL=3)
    keep_alive(slow_prober)
    network.silence(2, 1)
    sender.send(b"a")
    its_peer.close()
    network.break_connections(1, 2)
    network.heal()
    new, its_callee = nodes.connect(1, 2)
    new.send(b"a")
    assert (heard(its_callee), heard(sender, 5)) == (b"a", None)
    network.end_silence(1, 2)
    assert heard(sender) == "reset"
    assert (heard(prober, 1.8), heard(prober)) == (None, "reset")
    left = [end.left_s for end in network.half_open_ends() if end.is_caller]
    assert [round(each, -2) for each in left[-2:]] == [inf, 7200]
    network.probe_half_open()
    assert (heard(slow_prober), heard(reader, 10_000)) == ("reset", None)


async def a_cut_loses_datagrams_however_they_are_sent(network, nodes):
    cut, spared = nodes.bind(2), nodes.bind(3)
    sender = socket.socket(type=socket.SOCK_DGRAM)
    network.cut(1, 2)
    network.cut(3, 1)
    nodes.run(1, sender, f"send_batch(s, {cut.getsockname()[1]}, {spared.getsockname()[1]})")
    nodes.run(3, spared, f"s.sendto(b'a', {spared.recvfrom(1)[1]})")
    assert heard(sender) is None
    nodes.run(1, sender, f"s.sendmsg([b'a'], [], 0, {cut.getsockname()})")
    nodes.run(1, sender, f"s.connect({cut.getsockname()}); os.write(s.fileno(), b'a')")
    network.heal()
    nodes.run(1, sender, "s.send(b'b')")
    assert (heard(cut), heard(cut)) == (b"b", None)


async def delayed_datagrams_keep_their_order_and_their_sender(network, nodes):
    for host in hosts():
        sender, receiver = nodes.bind(1, host), nodes.bind(2, host)
        receiver.connect(sender.getsockname())
        sender.setsockopt(socket.IPPROTO_UDP, UDP_SEGMENT, 1)
        network.slow(1, 2, delay_s=0.8)
        nodes.run(1, sender, f"s.sendto(b'ab', {receiver.getsockname()})")
        network.heal()
        nodes.run(1, sender, f"s.sendto(b'c', {receiver.getsockname()})").close()
        assert [heard(receiver) for _ in range(4)] == [None, b"a", b"b", b"c"]


async def traffic_that_no_fault_reaches_is_reported(network, nodes):
    _listener = nodes.run(3, socket.socket(socket.AF_UNIX), "s.bind('/dev/shm/a'); s.listen()")
    nodes.run(2, socket.socket(socket.AF_UNIX), "os.chdir('/proc'); s.connect('../dev/shm/a')")
    await trio.sleep(1)
    assert network.bypasses.describe("ABC") == []
    network.cut(3, 2)
    assert "B used the Unix socket /dev/shm/a to reach C" in network.bypasses.describe("ABC")[0]
    sender, receiver = nodes.bind(1), nodes.bind(2, "")
    sender.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
    network.cut(1, 2)
    nodes.run(1, sender, f"s.sendto(b'a', ('127.255.255.255', {receiver.getsockname()[1]}))")
    await trio.sleep(1)
    assert "A used UDP to the group 127.255.255.255" in network.bypasses.describe("ABC")[0]


async def more_sizes_than_fit_into_one_answer_are_fetched(network, nodes):
    links, sizes = [*permutations((1, 2, 3), 2)], [1 << power for power in range(12)]
    network.sizes.take()
    for link in links:
        caller, _callee = nodes.connect(*link)
        network.slow(*link, delay_s=0.01)
        for size in sizes:
            caller.send(bytes(size))
            await trio.sleep(0.1)
    assert network.sizes.take() == {(*link, size): 1 for link in links for size in sizes}


class Followed:
    """A new connection whose calls are followed."""

    def __init__(self, network, nodes):
        if network.calls is None:
            network.follow_calls(Calls(str))
        self.calls = network.calls
        self.calls.forget()
        self.calls.journal = Journal()
        self.caller, self.callee = nodes.connect(1, 2)

    async def stop(self, side, request=b"GET it"):
        self.caller.send(request)
        if side == "response":
            assert heard(self.callee) == request
            self.callee.send(b"done")
        with trio.fail_after(1):
            return await self.calls.stop_at(lambda _, at: at == side)

    def stored(self):
        self.calls.catch_up()
        self.calls.journal.write(Path("/dev/shm"), "0ABC")
        return read_calls(Path("/dev/shm")).calls


async def calls_are_recorded_with_their_times_while_no_task_runs(network, nodes):
    link, times = Followed(network, nodes), []
    for _ in range(200):  # these do not fit into the channel
        link.caller.send(b"GET it".ljust(3000))
        times.append(time.monotonic_ns())
        assert len(heard(link.callee)) == 3000
        link.callee.send(b"done")
        assert heard(link.caller) == b"done"
    assert (link.calls.seen.total(), link.calls.responses) == (200, {"2": 200})
    for call, sent, following in zip(link.stored(), times, times[1:], strict=False):
        assert (call.request, call.response) == ("GET it", "done")
        assert sent <= call.start < call.end < following


async def a_held_request_keeps_its_place_while_other_connections_go_on(network, nodes):
    link, (other, its_callee) = Followed(network, nodes), nodes.connect(3, 2)
    stop = await link.stop("request")
    for end in link.caller, other:
        end.send(b" now")
    assert (heard(link.callee), heard(its_callee)) == (None, b" now")
    stop.released.set()
    await trio.sleep(1)
    assert heard(link.callee) == b"GET it now"
    assert link.stored()[0].held


async def a_held_response_is_lost_however_its_connection_ends(network, nodes):
    for end, expected in (
        (lambda stop: stop.connection.reset(), "reset"),
        (lambda stop: stop.connection.answer(b"busy"), b"busy"),
        (lambda _: network.break_connections(1, 2), "reset"),
    ):
        link = Followed(network, nodes)
        end(stop := await link.stop("response"))
        await trio.sleep(1)
        stop.released.set()
        await trio.sleep(1)
        assert (heard(link.caller), heard(link.callee)) == (expected, "reset")
        assert [(call.is_lost, bool(call.held)) for call in link.stored()] == [(True, True)]


async def the_connection_ends_after_a_part_of_a_response(network, nodes):
    link = Followed(network, nodes)
    stop = await link.stop("response")
    stop.connection.answer(stop.held[:1])
    await trio.sleep(1)
    assert (heard(link.caller), heard(link.caller)) == (stop.held[:1], b"")


async def jitter_splits_neither_a_request_nor_its_response(network, nodes):
    link = Followed(network, nodes)
    for ends in (1, 2), (2, 1):
        network.slow(*ends, delay_s=0.1, jitter_s=0.5)
    for sender, receiver in [(link.caller, link.callee), (link.callee, link.caller)] * 10:
        sender.send(b"head ")
        await trio.sleep(0.002)
        sender.send(b"body")
        await trio.sleep(1)
        assert heard(receiver) == b"head body"
    assert [(call.request, call.response) for call in link.stored()] == [("head body",) * 2] * 10


async def a_late_request_arrives_whole(network, nodes):
    link, request = Followed(network, nodes), b"PUT it".ljust(20_000)
    stop = await link.stop("request", request)
    stop.connection.reset_caller(stop.held, stop.released)
    await trio.sleep(1)
    assert (heard(link.caller), heard(link.callee)) == ("reset", None)
    stop.released.set()
    await trio.sleep(1)
    assert (heard(link.callee), heard(link.callee)) == (request, b"")


async def main():
    scenarios = [each for each in globals().values() if iscoroutinefunction(each)]
    async with open_proxies(3, Random(1), RoutedProxies) as network:
        nodes = Nodes(network)
        for scenario in scenarios[:-1]:
            await scenario(network, nodes)
            network.heal()
    sys.stdout.write(f"{len(scenarios) - 1} scenarios")


if __name__ == "__main__":
    trio.run(main)
