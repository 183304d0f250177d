"""Checks of the containers' network, which must hold in virtual and in real time.

This program runs in the namespaces of a run. It acts for a container with a socket in its namespace.
"""

import socket
import subprocess
import sys
import threading  # noqa: TID251 - the checks block, so they already run outside Trio
import time
from pathlib import Path
from random import Random

import trio

from gong.harness.applications.stack.attachment import Attachment
from gong.harness.applications.stack.deployment import Deployment
from gong.harness.applications.stack.service import Service
from gong.harness.applications.stack.surroundings import open_surroundings
from gong.harness.applications.stack.wiring import wire
from gong.harness.cluster.interface import Node
from gong.harness.cluster.network.interface import CLIENTS, Ability

API, DB, WORKER, OTHER_WORKER, PROXY, SIDECAR, OUTSIDER = range(1, 8)
PARTS = {
    "api": Service("api", port=8000),
    "db": Service("db", port=5432),
    "worker": Service("worker", count=2),
    "proxy": Service("proxy"),
    "sidecar": Service("sidecar"),
    "outsider": Service("outsider", port=9000),
}
DEPLOYMENT = Deployment(
    roles=PARTS,
    hosts={"db": ["database"]},
    published={8080: ("api", 8000)},
    subnets={"back": "10.20.20.0/24"},
    attachments={
        "api": Attachment(
            networks={"front": "", "back": "10.20.20.7"},
            hostname="shop",
            extra_hosts=[("legacy", "10.20.20.2"), ("machine", "host-gateway")],
        ),
        "db": Attachment(networks={"back": "10.20.20.2"}),
        "worker": Attachment(networks={"back": ""}),
        "proxy": Attachment(networks={"front": ""}),
        "sidecar": Attachment(networks={}, shares="api"),
    },
)
API_HOST, DB_HOST, GATEWAY = "10.20.20.7", "10.20.20.2", "10.20.20.1"
STREAM_BYTES = 6_000_000
PATIENCE_S, SILENCE_S = 60, 0.2


def raises(error, call, *arguments):
    try:
        call(*arguments)
    except error:
        return True
    return False


def is_silent(call, end, *arguments):
    end.settimeout(SILENCE_S)
    try:
        return raises(TimeoutError, call, *arguments)
    finally:
        end.settimeout(PATIENCE_S)


class Checks:
    def __init__(self, surroundings):
        self.around, self.network = surroundings, surroundings.network

    def fault(self, name, *ends, **options):
        trio.from_thread.run_sync(lambda: getattr(self.network, name)(*ends, **options))

    def hits(self, ability):
        return trio.from_thread.run_sync(self.network.hits_of, ability)

    def open(self, end, kind=socket.SOCK_STREAM, at=None, family=socket.AF_INET):
        opened = self.network.hub.open_socket(self.network.hub.plan.place_of(end), family, kind)
        opened.settimeout(PATIENCE_S)
        if at is not None:
            opened.bind(at)
            if kind == socket.SOCK_STREAM:
                opened.listen()
        return opened

    def pair(self, end, address, server):
        (caller := self.open(end)).connect(address)
        callee, peer = server.accept()
        callee.settimeout(PATIENCE_S)
        return caller, callee, peer

    def through_proxy(self, end, address, server):
        """In real time, a port of localhost opens only when gong's probe has reached the server."""
        deadline = time.monotonic() + PATIENCE_S
        while (caller := self.open(end)).connect_ex(address):
            assert time.monotonic() < deadline
            time.sleep(0.05)
        caller.send(b"x")
        while (callee := server.accept()[0]).recv(1) != b"x":
            pass
        return caller, callee

    def run_inside(self, node, program):
        command = [*self.network.inside(node), sys.executable, "-ISc", f"import socket; {program}"]
        return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout

    def await_advice(self, text):
        deadline = time.monotonic() + PATIENCE_S
        while text not in (advice := "\n".join(self.around.resolver.dead_ends())):
            assert time.monotonic() < deadline, advice
            time.sleep(0.1)

    def check_both_ends_see_the_true_addresses_of_an_undeclared_port(self):
        with self.open(API, at=("", 2380)) as own, self.open(DB, at=("", 2380)) as server:
            caller, callee, peer = self.pair(API, (DB_HOST, 2380), server)
            assert caller.getsockname()[0] == API_HOST
            assert peer == caller.getsockname()
            assert caller.getpeername() == callee.getsockname() == (DB_HOST, 2380)
            caller.sendall(data := bytes(range(256)) * 2000)
            caller.shutdown(socket.SHUT_WR)
            assert callee.makefile("rb").read() == data
            assert self.pair(API, (API_HOST, 2380), own)[2][0] == API_HOST
            assert self.pair(SIDECAR, ("127.0.0.1", 2380), own)[2][0] == "127.0.0.1"

    def check_streams_that_fill_all_buffers_arrive_whole(self):
        """How much a full buffer takes must not depend on real time, or replays would diverge."""

        def send(caller):
            with caller:
                caller.sendall(bytes(STREAM_BYTES))

        with self.open(DB, at=("", 2382)) as server:
            for _ in range(15):
                caller, callee, _ = self.pair(API, (DB_HOST, 2382), server)
                (sender := threading.Thread(target=send, args=(caller,))).start()
                size = 0
                while data := callee.recv(30_000):
                    size += len(data)
                    time.sleep(0.0003)
                sender.join()
                assert size == STREAM_BYTES

    def check_a_socket_for_ipv6_calls_and_accepts(self):
        with self.open(DB, at=("::", 2381), family=socket.AF_INET6) as server:
            (caller := self.open(API, family=socket.AF_INET6)).connect((f"::ffff:{DB_HOST}", 2381))
            assert server.accept()[1] == caller.getsockname()

    def check_localhost_and_other_networks_are_out_of_reach(self):
        with self.open(DB, at=("127.0.0.1", 81)), self.open(DB, at=("", 82)):
            assert raises(ConnectionRefusedError, self.open(API).connect, (DB_HOST, 81))
            assert raises(ConnectionRefusedError, self.open(API).connect, ("127.0.0.1", 81))
            assert raises(OSError, self.open(PROXY).connect, (DB_HOST, 82))
            assert raises(OSError, self.open(API).connect, ("10.20.20.99", 82))
            self.await_advice("db listens on port 81 only at its own localhost")
            self.await_advice(f"proxy connected to {DB_HOST}:82, which is in none of its networks")

    def check_a_cut_holds_data_and_handshakes_until_it_heals(self):
        with self.open(DB, at=("", 83)) as server:
            caller, callee, _ = self.pair(API, (DB_HOST, 83), server)
            self.fault("cut", API, DB)
            caller.send(b"held")
            assert is_silent(callee.recv, callee, 9)
            waiting, leaving = self.open(API), self.open(API)
            assert is_silent(leaving.connect, leaving, (DB_HOST, 83))
            leaving.close()
            assert is_silent(waiting.connect, waiting, (DB_HOST, 83))
            assert self.pair(WORKER, (DB_HOST, 83), server)[2][0] != API_HOST
            assert self.hits(Ability.CUT) >= 3
            self.fault("heal")
            assert callee.recv(9) == b"held"
            assert server.accept()[1] == waiting.getsockname()
            assert is_silent(server.accept, server)
            self.fault("break_connections", DB, API)
            assert raises(ConnectionResetError, caller.recv, 1)
            assert raises(ConnectionResetError, callee.recv, 1)

    def check_datagrams_have_true_addresses_and_meet_faults(self):
        api, db = (self.open(end, socket.SOCK_DGRAM, ("", 7946)) for end in (API, DB))
        api.sendto(large := bytes(60_000), (DB_HOST, 7946))
        assert db.recvfrom(65_000) == (large, (API_HOST, 7946))
        self.fault("cut", API, DB)
        api.sendto(b"lost", (DB_HOST, 7946))
        assert is_silent(db.recv, db, 9)
        self.fault("heal")
        self.fault("slow", API, DB, delay_s=0.1, jitter_s=0.1)
        began = time.monotonic()
        for number in range(5):
            api.sendto(bytes([number]), (DB_HOST, 7946))
        assert b"".join(db.recv(9) for _ in range(5)) == bytes(range(5))
        assert time.monotonic() - began >= 0.1
        self.fault("heal")
        api.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
        api.sendto(b"all", ("10.20.20.255", 7946))
        assert db.recv(9) == b"all"
        db.connect((API_HOST, 7947))
        db.send(b"nobody listens")
        assert raises(ConnectionRefusedError, db.recv, 9)

    def check_faults_reach_the_clients_but_not_the_health_checks(self):
        with self.open(API, at=("", 85)) as server:
            host, port = self.network.way(CLIENTS, API, 85).split(":")
            assert host == "127.0.0.1"
            caller, callee = self.through_proxy(CLIENTS, (host, int(port)), server)
            self.fault("cut", CLIENTS, API)
            caller.send(b"held")
            assert is_silent(callee.recv, callee, 9)
            self.pair(CLIENTS, (self.network.host(API), 85), server)
            self.fault("heal")
            assert callee.recv(9) == b"held"

    def check_a_published_port_is_on_localhost_and_on_the_gateway(self):
        with self.open(API, at=("", 8000)) as server:
            self.through_proxy(DB, (GATEWAY, 8080), server)
            self.through_proxy(CLIENTS, ("127.0.0.1", 8080), server)

    def check_a_service_outside_the_containers_has_links_to_them(self):
        with self.open(DB, at=("", 84)) as server:
            assert (OUTSIDER, DB) not in self.network.connected
            self.run_inside(OUTSIDER, "socket.create_connection(('database', 84))")
            assert server.accept()[1][0] == GATEWAY
            assert (OUTSIDER, DB) in self.network.connected
        program = (
            "import socket; server = socket.create_server(('127.0.0.1', 9000)); print(flush=True); "
            "server.accept()[0].send(b'hello')"
        )
        command = [*self.network.inside(OUTSIDER), sys.executable, "-ISc", program]
        with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
            process.stdout.readline()
            host = self.network.hub.plan.address_of(OUTSIDER, seen_by=DB)
            (caller := self.open(DB)).connect((host, 9000))
            assert caller.recv(9) == b"hello"

    def check_names(self):
        def hosts(node):
            lines = self.around.files_for(node, None)[Path("/etc/hosts")].read_text().splitlines()
            found = {}
            for address, name in map(str.split, lines):
                found.setdefault(name, []).append(address)
            return found

        api, first, second = hosts(API), hosts(WORKER), hosts(OTHER_WORKER)
        assert api["db"] == api["database"] == api["legacy"] == [DB_HOST]
        assert api["shop"] == api["api"] == [self.network.host(API)]
        assert first["api"] == first["sidecar"] == [API_HOST]
        assert api["machine"] == api["host.docker.internal"]
        assert first["worker"] == first["worker-1"] + second["worker-2"] == second["worker"][::-1]
        assert "db" not in hosts(PROXY)
        asking = self.open(WORKER, socket.SOCK_DGRAM)
        asking.sendto(b"id\1\0\0\1" + bytes(6) + b"\6worker\0\0\1\0\1", ("127.0.0.11", 53))
        response = asking.recv(512)
        assert all(socket.inet_aton(each) in response for each in first["worker"])

    def check_a_container_has_eth0_and_a_default_route(self):
        program = "print(socket.if_nameindex(), open('/proc/net/route').read())"
        assert "'eth0'" in (printed := self.run_inside(DB, program))
        assert "eth0\t00000000\t0114140A" in printed, printed
        address = self.around.files_for(DB, None)[Path("/sys/class/net")] / "eth0/address"
        bound = "s = socket.socket(socket.AF_INET, socket.SOCK_DGRAM); import fcntl"
        program = f"{bound}; print(fcntl.ioctl(s, 0x8927, b'eth0' + bytes(36))[18:24].hex(':'))"
        assert self.run_inside(DB, program) == address.read_text()  # by SIOCGIFHWADDR


async def check_all():
    wiring = wire(PARTS, env={}, from_file={}, jobs=(), deployment=DEPLOYMENT)
    async with open_surroundings(wiring, Random(0)) as around:
        ports = around.network.hub.plan.ports
        nodes = [
            Node(
                number=number,
                host=around.network.host(number),
                data=Path(),
                ports=lambda name, number=number: ports.get((number, name), 20_000 + number),
                links=None,
                group=None,
            )
            for number in range(API, OUTSIDER + 1)
        ]
        around.resolver.install(nodes, around.files)
        checks = Checks(around)
        for name in (each for each in vars(Checks) if each.startswith("check_")):
            await trio.to_thread.run_sync(getattr(checks, name))
            sys.stdout.write(f"{name}\n")


def main():
    trio.run(check_all)


if __name__ == "__main__":
    main()
