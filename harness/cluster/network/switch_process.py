"""The process that holds the namespaces and switches packets between them.

    python -m gong.harness.cluster.network.switch_process CONTROL COUNTER NETWORK NODES SEED

The namespaces are unnamed. Each exists as long as this process holds its descriptor or a server
runs inside it. Its only external interface is a TUN device, which disappears with its descriptor.
Nothing therefore remains after this process exits, however it exits. It exits when the other end of
the socket CONTROL is closed, which also happens if gong is killed.

The first message on CONTROL is either `{"cannot": reason}` or `{"namespaces": [the clients', node
1's, …], "user": …}`, which gives descriptors of this process and says whether a user namespace is
used. It carries a socket from `listeners.open_table` for each node. After that, each message from
gong names a method of `Switch` and its arguments.

COUNTER is the descriptor of the shared memory from which gong reads `hits`.
"""

import json
import os
import select
import socket
import struct
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from fcntl import ioctl
from math import inf
from mmap import mmap
from pathlib import Path
from typing import Final, NamedTuple

from gong.harness.cluster.network.listeners import open_table
from gong.harness.cluster.network.switch import CLIENTS_OCTET, COUNTERS, Switch

_TUNSETIFF: Final = 0x400454CA
_IFF_TUN: Final = 0x0001
_IFF_NO_PI: Final = 0x1000
_SIOCSIFFLAGS: Final = 0x8914
_SIOCSIFADDR: Final = 0x8916
_SIOCSIFNETMASK: Final = 0x891C
_UP: Final = 0x41

_RTM_SETLINK: Final = 19
_REQUEST_ANSWER: Final = 0x01 | 0x04
_IFLA_TXQLEN: Final = 13
_IFLA_AF_SPEC: Final = 26
_IFLA_INET_CONF: Final = 1
_ROUTE_LOCALNET: Final = 26
_QUEUE_PACKETS: Final = 10_000
"""The length of the kernel's queue for the switch. With the default of 500, packets are lost
without any fault while the switch is busy."""

_PACKET_BYTES_MAX: Final = 2048
"""The read size, which exceeds the default MTU of a TUN device (1,500 bytes)."""
_TUN: Final = Path("/dev/net/tun")
_INTERFACE: Final = b"gong"

_ALLOWING: Final = (
    "A container needs `--cap-add SYS_ADMIN --cap-add NET_ADMIN --device /dev/net/tun`, and Ubuntu "
    "24.04 needs `sysctl kernel.apparmor_restrict_unprivileged_userns=0`; see docs/running/ci.md"
)


class _Cannot(Exception):
    """This machine does not allow the namespaces to be set up."""


class _Namespace(NamedTuple):
    tun: int
    """The TUN device, which yields the namespace's outgoing packets and accepts incoming ones."""
    itself: int
    table: socket.socket


def main(control: int, counter: int, network: str, nodes: int, seed: int) -> None:
    """Create the namespaces, and switch packets until gong closes the control socket."""
    with socket.socket(fileno=control) as gong, mmap(counter, COUNTERS.size) as memory:
        try:
            has_user = _become_able()
            made = [
                _make_namespace(f"{network}.{end or CLIENTS_OCTET}") for end in range(nodes + 1)
            ]
        except _Cannot as error:
            gong.send(json.dumps({"cannot": str(error)}).encode())
            return
        ready = {"namespaces": [each.itself for each in made], "user": has_user}
        socket.send_fds(gong, [json.dumps(ready).encode()], [n.table.fileno() for n in made[1:]])
        _serve(gong, memory, [each.tun for each in made], seed)


def _serve(gong: socket.socket, memory: mmap, tuns: list[int], seed: int) -> None:
    def deliver(target: int, packet: bytes) -> None:
        with suppress(OSError):  # the queue is full or there is no receiver: drop the packet
            os.write(tuns[target], packet)

    switch = Switch(len(tuns) - 1, seed, deliver)
    sources = {tun: end for end, tun in enumerate(tuns)}
    ready = select.epoll()
    for descriptor in (gong.fileno(), *tuns):
        ready.register(descriptor, select.EPOLLIN)
    due, published = inf, 0
    while True:
        wait_s = -1.0 if due == inf else max(0.0, due - time.monotonic())
        for descriptor, _ in ready.poll(wait_s):
            if descriptor in sources:
                packet = os.read(descriptor, _PACKET_BYTES_MAX)
                switch.take(sources[descriptor], packet, time.monotonic())
            elif not _execute(switch, gong.recv(4096)):
                return
        due = switch.deliver_due(time.monotonic())
        if switch.hits != published:
            published = switch.hits
            memory[:] = COUNTERS.pack(*switch.affected.values())


def _execute(switch: Switch, message: bytes) -> bool:
    """Execute a control message. Return False if it is empty, which means EOF."""
    if message:
        name, *arguments = json.loads(message)
        if name == "break_connections":
            arguments.append(time.monotonic())
        getattr(switch, name)(*arguments)
    return bool(message)


def _become_able() -> bool:
    """Obtain the right to create namespaces, and return whether that needed a user namespace.

    In a user namespace the user keeps its ID, so that servers that refuse to run as root still
    start.
    """
    with suppress(OSError):
        os.unshare(os.CLONE_NEWNET)
        return False
    user, group = os.getuid(), os.getgid()
    try:
        os.unshare(os.CLONE_NEWUSER)
    except OSError as why:
        raise _Cannot(
            "this user may create neither a network namespace nor a user namespace: "
            f"{why.strerror}. {_ALLOWING}"
        ) from why
    with _setting_up("a user namespace"):
        Path("/proc/self/setgroups").write_text("deny")
        Path("/proc/self/uid_map").write_text(f"{user} {user} 1")
        Path("/proc/self/gid_map").write_text(f"{group} {group} 1")
    return True


def _make_namespace(address: str) -> _Namespace:
    """Create and enter a namespace that reaches the subnet of `address` through a TUN device."""
    try:
        os.unshare(os.CLONE_NEWNET)
    except OSError as why:
        raise _Cannot(f"cannot create a network namespace: {why.strerror}. {_ALLOWING}") from why
    if not _TUN.exists():
        raise _Cannot(
            f"{_TUN} does not exist: load the kernel module tun, or give the container this device"
        )
    if not os.access(_TUN, os.R_OK | os.W_OK):
        raise _Cannot(f"this user may not open {_TUN}: run `chmod 666 {_TUN}` as root")
    with _setting_up(str(_TUN)):
        tun = os.open(_TUN, os.O_RDWR | os.O_CLOEXEC)
        ioctl(tun, _TUNSETIFF, struct.pack("16sH14x", _INTERFACE, _IFF_TUN | _IFF_NO_PI))
    with (
        _setting_up("the interfaces of a namespace"),
        socket.socket(type=socket.SOCK_DGRAM) as any_,
    ):
        table = open_table()
        ioctl(any_, _SIOCSIFFLAGS, struct.pack("16sH14x", b"lo", _UP))
        # By default, all of 127.0.0.0/8 is local. Here only 127.0.0.1 is local and the rest is
        # routed normally, so a server has the same address inside as clients use outside.
        ioctl(any_, _SIOCSIFNETMASK, struct.pack("16s", b"lo") + _address("255.255.255.255"))
        _set_link(socket.if_nametoindex(_INTERFACE.decode()))
        ioctl(any_, _SIOCSIFFLAGS, struct.pack("16sH14x", _INTERFACE, _UP))
        ioctl(any_, _SIOCSIFADDR, struct.pack("16s", _INTERFACE) + _address(address))
        ioctl(any_, _SIOCSIFNETMASK, struct.pack("16s", _INTERFACE) + _address("255.255.255.0"))
    return _Namespace(tun, os.open("/proc/self/ns/net", os.O_RDONLY | os.O_CLOEXEC), table)


def _set_link(index: int) -> None:
    """Give an interface a long queue, and let it route addresses in 127.0.0.0/8.

    This uses netlink because the older interfaces are not always available: user namespaces cannot
    use the ioctl for the queue, and many containers cannot write the routing setting in /proc/sys.
    """
    routing = _attribute(_ROUTE_LOCALNET, struct.pack("=I", 1))
    settings = _attribute(_IFLA_TXQLEN, struct.pack("=I", _QUEUE_PACKETS)) + _attribute(
        _IFLA_AF_SPEC, _attribute(socket.AF_INET, _attribute(_IFLA_INET_CONF, routing))
    )
    link = struct.pack("=BxHiII", 0, 0, index, 0, 0)
    head = struct.pack(
        "=IHHII", 16 + len(link) + len(settings), _RTM_SETLINK, _REQUEST_ANSWER, 1, 0
    )
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, 0) as kernel:
        kernel.send(head + link + settings)
        (error,) = struct.unpack("=i", kernel.recv(4096)[16:20])
    if error:
        raise OSError(-error, os.strerror(-error))


def _attribute(kind: int, value: bytes) -> bytes:
    """Encode a netlink attribute. No value here needs padding to a multiple of four bytes."""
    return struct.pack("=HH", 4 + len(value), kind) + value


@contextmanager
def _setting_up(what: str) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        # AppArmor lets `unshare` succeed and denies one of the later steps instead.
        raise _Cannot(f"this user may not set up {what}: {error}. {_ALLOWING}") from error


def _address(address: str) -> bytes:
    return struct.pack("=HH4s8x", socket.AF_INET, 0, socket.inet_aton(address))


if __name__ == "__main__":
    main(int(sys.argv[1]), int(sys.argv[2]), sys.argv[3], int(sys.argv[4]), int(sys.argv[5]))
