"""Programs that use sockets, for `test_virtual_sockets.py`. The argument names one of them."""

# ruff: noqa: T201, TID251 - these stand for ordinary programs

import ctypes
import fcntl
import os
import select
import socket
import struct
import sys
import threading
import time
from contextlib import suppress
from socket import IPPROTO_TCP as TCP, SOL_SOCKET as SOCKET
from termios import FIONREAD

HOST = "127.0.0.1"
SO_TIMESTAMP, SO_TIMESTAMPNS, SO_TIMESTAMPING, SO_MAX_PACING_RATE, SO_COOKIE = 29, 35, 37, 47, 57
TCP_NOTSENT_LOWAT, TCP_FASTOPEN_CONNECT, TCP_TX_DELAY = 25, 30, 37
SIOCGSTAMPNS = 0x8907
OPTIONS = [
    (TCP, socket.TCP_NODELAY, 5),
    (TCP, socket.TCP_NODELAY, 0),
    (TCP, socket.TCP_CORK, 1),
    (TCP, socket.TCP_QUICKACK, 0),
    (TCP, socket.TCP_DEFER_ACCEPT, 5),
    (TCP, socket.TCP_USER_TIMEOUT, 1),
    (TCP, socket.TCP_CONGESTION, b"reno"),
    (TCP, socket.TCP_MAXSEG, 100),
    (TCP, socket.TCP_WINDOW_CLAMP, 2000),
    (TCP, TCP_NOTSENT_LOWAT, 1),
    (TCP, socket.TCP_SYNCNT, 1),
    (TCP, socket.TCP_LINGER2, 1),
    (TCP, socket.TCP_KEEPIDLE, 1),
    (TCP, socket.TCP_FASTOPEN, 5),
    (TCP, TCP_FASTOPEN_CONNECT, 1),
    (TCP, TCP_TX_DELAY, 500_000),
    (SOCKET, socket.SO_KEEPALIVE, 1),
    (SOCKET, socket.SO_RCVBUF, 1),
    (SOCKET, socket.SO_RCVBUF, 1 << 17),
    (SOCKET, socket.SO_SNDBUF, 1),
    (SOCKET, socket.SO_RCVLOWAT, 2),
    (SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 100)),
    (SOCKET, SO_MAX_PACING_RATE, 1000),
]


def connection(*options):
    with socket.create_server((HOST, 0)) as listener:
        client = socket.socket()
        for option in options:
            listener.setsockopt(*option)
            client.setsockopt(*option)
        client.connect(listener.getsockname())
        return client, listener.accept()[0]


def datagram_socket():
    made = socket.socket(type=socket.SOCK_DGRAM)
    made.bind((HOST, 0))
    made.connect(made.getsockname())
    return made


def read_back():
    invalid = [(TCP, socket.TCP_USER_TIMEOUT, -1), (TCP, socket.TCP_CONGESTION, b"unknown")]
    for level, name, value in [*OPTIONS, *invalid, (TCP, socket.TCP_CORK, b"")]:
        for family in socket.AF_INET, socket.AF_UNIX:
            with socket.socket(family) as first, first.dup() as second:
                try:
                    first.setsockopt(level, name, value)
                    print(name, second.getsockopt(level, name, 16))
                except OSError as error:
                    print(name, error)
    for option in (TCP, socket.TCP_NODELAY), (TCP, socket.TCP_USER_TIMEOUT):
        print([end.getsockopt(*option) for end in (*connection(), *connection((*option, 9000)))])


def waits():
    client, server = connection((SOCKET, socket.SO_RCVLOWAT, 4))
    client.send(b"ab")
    threading.Timer(0.02, client.send, [b"cdef"]).start()
    print(server.recv(10))
    client.setsockopt(SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    client.close()
    select.select([server], [], [])
    print(server.getsockopt(SOCKET, socket.SO_ERROR))

    own = datagram_socket()
    own.send(b"")
    threading.Timer(0.02, own.send, [b""]).start()
    print(ctypes.CDLL(None).recvmmsg(own.fileno(), ctypes.create_string_buffer(128), 2, 0, None))

    with socket.create_server((HOST, 0)) as listener, socket.socket() as opener:
        opener.sendto(b"early", socket.MSG_FASTOPEN, listener.getsockname())
        print(listener.accept()[0].recv(10))


def transfers():
    """A wait for a real timer would leave all threads blocked, which ends the run."""
    data = bytes(3 << 20)

    def send(client):
        client.sendall(data, socket.MSG_MORE)
        client.close()

    for option in OPTIONS:
        late = connection()
        for end in late:
            end.setsockopt(*option)
        for client, server in connection(option), late:
            for flags in 0, socket.MSG_MORE, socket.MSG_MORE | socket.MSG_DONTWAIT, socket.MSG_EOR:
                client.sendmsg([b"ab"], [], flags)
                assert server.recv(2) == b"ab"
            threading.Thread(target=send, args=[client]).start()
            time.sleep(1)
            assert sum(map(len, iter(lambda: server.recv(1 << 18), b""))) == len(data)  # noqa: B023
    client, server = connection((SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 100)))
    with suppress(BlockingIOError):
        while True:
            client.send(data, socket.MSG_DONTWAIT)
    client.close()
    print("done")


def full_windows():
    """Print how many bytes reach slow readers while only real time passes."""

    def unread():
        return sum(struct.unpack("i", fcntl.ioctl(end, FIONREAD, bytes(4)))[0] for _, end in pairs)

    pairs = [connection() for _ in range(4)]
    for number, (client, _) in enumerate(pairs):
        with suppress(BlockingIOError):
            while True:
                client.send(bytes(65536 - 5000 * number), socket.MSG_DONTWAIT)
    before = unread()
    for _ in range(600):  # this takes longer than the kernel's usual timeout of 0.2 s
        sum(range(100_000))
        os.sched_yield()
    print(unread() - before)


def timestamps():
    """Print the age of packets that have waited for a minute."""

    def print_age(stamp, per_second):
        seconds, fraction = struct.unpack_from("qq", stamp)
        print(round(time.time() - seconds - fraction / per_second, 1))

    for name, value in (SO_TIMESTAMP, 1), (SO_TIMESTAMPNS, 1), (SO_TIMESTAMPING, 24):
        for sender, receiver in [datagram_socket()] * 2, connection():
            receiver.setsockopt(SOCKET, name, value)
            for flags in 0, socket.MSG_DONTWAIT:
                sender.send(b".")
                time.sleep(60.25)
                datagram_socket().send(b"a later packet")
                time.sleep(0.25)
                stamp = receiver.recvmsg(1, 100, flags)[1][0][2]
                print_age(stamp, 1e6 if name == SO_TIMESTAMP else 1e9)
    own = datagram_socket()
    with suppress(FileNotFoundError):  # the first request turns the timestamps on
        fcntl.ioctl(own, SIOCGSTAMPNS, bytes(16))
    own.send(b".")
    time.sleep(60.5)
    own.recv(1)
    print_age(fcntl.ioctl(own, SIOCGSTAMPNS, bytes(16)), 1e9)


def choices():
    """Print what the kernel chooses at random. The first two lines are the receivers of a port."""
    for kind in socket.SOCK_STREAM, socket.SOCK_DGRAM:
        shared = [socket.socket(type=kind) for _ in range(4)]
        for each in shared:
            each.setsockopt(SOCKET, socket.SO_REUSEPORT, 1)
            each.bind((HOST, 7000))
            if kind == socket.SOCK_STREAM:
                each.listen()
        shared.pop(0).close()
        shared[0] = shared[0].dup()
        for _ in range(40):
            with socket.socket(type=kind) as sender:
                sender.connect((HOST, 7000))
                os.write(sender.fileno(), b".")
            (ready,), _, _ = select.select(shared, [], [])
            (ready.accept()[0] if kind == socket.SOCK_STREAM else ready).recv(1)
            print(shared.index(ready), end="")
        print()
    unbound, named = socket.socket(type=socket.SOCK_DGRAM), socket.socket(socket.AF_UNIX)
    unbound.sendto(b".", (HOST, 7000))
    named.bind("")
    named.listen()
    with_credentials = socket.socket(socket.AF_UNIX)
    with_credentials.setsockopt(SOCKET, socket.SO_PASSCRED, 1)
    with_credentials.connect(named.getsockname())
    print([each.getsockname() for each in (unbound, named, with_credentials)])
    client, _server = connection()
    client.send(b".")
    print(client.getsockopt(TCP, socket.TCP_INFO, 500), client.getsockopt(SOCKET, SO_COOKIE, 8))


if __name__ == "__main__":
    globals()[sys.argv[1]]()
