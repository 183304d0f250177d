"""Open an object, a log and a client, ask for Ctrl-C, and do it again on the same ports and files."""

import gc
import logging
import os
import signal
import sys
from importlib import import_module

import gong
from gong.clients import KvClient
from tests.support.node.loops import nothing_left

CONNECTING = 4
"""The client's turn. Ctrl-C inside `trio.open_tcp_stream` can leave a socket to the garbage collector."""


class Counter:
    def __init__(self):
        self.count = 0

    def add(self):
        self.count += 1


def openings(directory, first, second, unused):
    return (
        gong.open_replicated(Counter, {1: first}, me=1, directory=f"{directory}/a", timeout_s=60),
        gong.open_log({1: second}, me=1, directory=f"{directory}/b"),
        gong.open_client(unused, timeout_s=60),
    )


def step(turn, replica, log, client):
    """Return what the program does when the signal comes. It is busy in some turns, and waits in others."""
    os.write(1, b"interrupt me!")
    return (
        replica.object.add,
        replica.changed,
        lambda: log.propose(b"value"),
        lambda: log.find("never"),
        lambda: KvClient(client).get("key"),
        replica.object.add,
    )[turn]


async def awaiting(turn, a, b, c):
    async with a as replica, b as log, c as client, replica.leading():
        call = step(turn, replica, log, client)
        while True:
            await call()


def blocking(turn, a, b, c):
    with a as replica, b as log, c as client, replica.leading():
        call = step(turn, replica, log, client)
        while True:
            call()


def main(library, *places):
    signal.signal(signal.SIGINT, signal.default_int_handler)  # a background job ignores it
    logging.disable(logging.WARNING)
    gc.disable()  # so that it does not close what was left open
    if library == "uvloop":
        import_module(library).new_event_loop().close()  # its first loop opens a permanent pipe
    for turn in range(6):
        with nothing_left():
            try:
                if library == "blocking":
                    blocking(turn, *openings(*places))
                elif library == "trio":
                    import_module(library).run(
                        awaiting,
                        turn,
                        *openings(*places),
                        restrict_keyboard_interrupt_to_checkpoints=turn == CONNECTING,
                    )
                else:
                    import_module(library).run(awaiting(turn, *openings(*places)))
            except* KeyboardInterrupt:
                pass
            else:
                sys.exit("Ctrl-C was swallowed")


if __name__ == "__main__":
    main(*sys.argv[1:])
