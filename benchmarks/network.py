"""Measure the overhead of each kind of test network, with 100-byte requests to an echo server.

    python -m benchmarks.network [--seconds 3] [--rounds 9] [--connections 16] [--write PAGE]

The table has the medians of the requests per second, and of gong's CPU time per request. That time is
spent in gong's own process for proxies, and in the switch and the clients' process for namespaces.
"""

import argparse
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from random import Random
from statistics import median
from typing import Final

import trio

from benchmarks.tables import add_write_option, format_table, write_table
from gong.harness.cluster.network.interface import CLIENTS, CannotIsolate
from gong.harness.cluster.network.opening import Kind, open_network
from gong.harness.cluster.network.ports import free_ports

TICKS_PER_S: Final = 100
COLUMNS: Final = ("Network", "Requests per second", "gong's CPU time per request")
ROUTES: Final[dict[str, tuple[Kind, int]]] = {
    "Direct": ("direct", CLIENTS),
    "Proxies": ("proxies", CLIENTS),
    "Namespaces, between nodes": ("namespaces", 2),
    "Namespaces, from a client": ("namespaces", CLIENTS),
}
"""The kind of network, and the sender of the requests."""

SERVER: Final = """
import select, socket, sys
listener = socket.create_server((sys.argv[1], int(sys.argv[2])))
ready, open_ = select.epoll(), {}
ready.register(listener, select.EPOLLIN)
while True:
    for number, _ in ready.poll():
        if number == listener.fileno():
            connection, _ = listener.accept()
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            open_[connection.fileno()] = connection
            ready.register(connection, select.EPOLLIN)
            continue
        try:
            data = open_[number].recv(4096)
        except OSError:
            data = b""
        if data:
            open_[number].send(data)
        else:
            ready.unregister(number)
            open_.pop(number).close()
"""

LOAD: Final = """
import select, socket, sys, time
host, port, clients, seconds = sys.argv[1], int(sys.argv[2]), int(sys.argv[3]), float(sys.argv[4])
while True:
    try:
        open_ = [socket.create_connection((host, port)) for _ in range(clients)]
        break
    except OSError:
        time.sleep(0.01)
ready, by_number = select.epoll(), {each.fileno(): each for each in open_}
for number, each in by_number.items():
    each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    ready.register(each, select.EPOLLIN)
    each.send(bytes(100))
started, count = time.monotonic(), 0
while time.monotonic() < started + seconds:
    for number, _ in ready.poll(1):
        by_number[number].recv(4096)
        by_number[number].send(bytes(100))
        count += 1
print(count)
"""


def _processes() -> Iterator[Path]:
    """Yield this process, and the child processes that forward its traffic."""
    yield Path("/proc/self")
    for command in Path("/proc").glob("[0-9]*/cmdline"):
        if b"gong.harness.cluster.network" in _read(command):
            _, parent = _stat(command.parent)[:2]
            if int(parent) == os.getpid():
                yield command.parent


def _read(place: Path) -> bytes:
    with suppress(OSError):
        return place.read_bytes()
    return b""


def _stat(process: Path) -> list[bytes]:
    """Return the fields of /proc/PID/stat after the name: state, parent, and so on."""
    return _read(process / "stat").rpartition(b") ")[2].split() or [b"X", *[b"0"] * 20]


def _processor_s() -> float:
    """Return the CPU time that these processes have used so far."""
    return sum(int(tick) for each in _processes() for tick in _stat(each)[11:13]) / TICKS_PER_S


async def _measure(
    kind: Kind, source: int, connections: int, seconds: float
) -> tuple[float, float]:
    """Return the requests per second, and gong's CPU time per request in microseconds."""
    async with open_network(kind, nodes=2, random=Random(1)) as network:
        (port,) = free_ports(1, Random())
        command = [*network.inside(1), sys.executable, "-c", SERVER, network.host(1), str(port)]
        server = await trio.lowlevel.open_process(command, stdin=subprocess.DEVNULL)
        try:
            way = network.way(source, 1, port).split(":")
            inside = () if source == CLIENTS else network.inside(source)
            before = _processor_s()
            load = [*inside, sys.executable, "-c", LOAD, *way, str(connections), str(seconds)]
            count = int((await trio.run_process(load, capture_stdout=True)).stdout)
            return count / seconds, (_processor_s() - before) / count * 1e6
        finally:
            server.kill()
            await server.wait()


def _row(route: str, options: argparse.Namespace) -> list[str]:
    kind, source = ROUTES[route]
    try:
        rounds = [
            trio.run(_measure, kind, source, options.connections, options.seconds)
            for _ in range(options.rounds)
        ]
    except CannotIsolate:
        return [route, "not available", ""]
    rate, cost_us = map(median, zip(*rounds, strict=True))
    return [route, f"{rate:,.0f}", "" if kind == "direct" else f"{cost_us:.0f} µs"]


def main() -> None:
    """Print a row for each route."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seconds", type=float, default=3.0)
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--connections", type=int, default=16)
    add_write_option(parser, COLUMNS[0])
    options = parser.parse_args()
    print(table := format_table(COLUMNS, [_row(route, options) for route in ROUTES]))
    if options.write:
        write_table(options.write, table)


if __name__ == "__main__":
    main()
