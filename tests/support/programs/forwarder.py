"""A server that stores the numbers it gets, and passes them on to the address in a file.

    python forwarder.py ADDRESS[,ADDRESS…] [FILE]

An address is HOST:PORT or a path. After an error, the server sends a number once more.
"""

import socket
import sys
from contextlib import suppress
from pathlib import Path
from select import select


def parse(address):
    host, _, port = address.strip().rpartition(":")
    return (socket.AF_INET, (host, int(port))) if host else (socket.AF_UNIX, port)


def ask(address, line):
    family, place = parse(address)
    with socket.socket(family) as connection:
        connection.connect(place)
        connection.sendall(line.encode())
        if not (response := connection.recv(1 << 16)):
            raise ConnectionResetError
        return response.decode().split()


def serve(addresses, file=None):
    own = map(parse, addresses.split(","))
    listeners, stored = [socket.create_server(at, family=family) for family, at in own], []
    while True:
        with suppress(OSError), select(listeners, [], [])[0][0].accept()[0] as connection:
            if (line := connection.recv(100).decode()).startswith("ADD"):
                stored.append(line.split()[1])
                for _ in range(2 if file else 0):
                    with suppress(OSError):
                        ask(Path(file).read_text(), line)
                        break
            connection.sendall(" ".join(["", *stored, ""]).encode())


if __name__ == "__main__":
    serve(*sys.argv[1:])
