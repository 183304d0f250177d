"""Threads that read through the client-side cache of redis-py 8.1.0 deadlock.

The exit status is 1 if the bug shows. This needs redis-server 7.4 or newer and `pip install redis==8.1.0`.
As a control, pass --no-fault to give each thread a client of its own.
"""

import socket
import subprocess
import sys
import tempfile
import threading  # noqa: TID251 - the bug is one between threads
import time
import traceback
from contextlib import contextmanager, suppress
from itertools import cycle

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

import redis  # noqa: E402
from redis.cache import CacheConfig  # noqa: E402

FAULT = "--no-fault" not in sys.argv
KEYS = ["tea", "jam", "oil"]


@contextmanager
def redis_server():
    """Start Redis in a temporary directory, and yield its port."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
    command = ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", ""]
    with (
        tempfile.TemporaryDirectory() as directory,
        subprocess.Popen(command, cwd=directory, stdout=subprocess.DEVNULL) as server,
    ):
        try:
            while server.poll() is None:
                with suppress(OSError), socket.create_connection(("127.0.0.1", port)):
                    break
                time.sleep(0.1)
            yield port
        finally:
            server.kill()


def caching_client(port):
    # Concurrent reads of one key can also wait for a response that never comes, so the timeout is short.
    client = redis.Redis(
        "127.0.0.1", port, protocol=3, cache_config=CacheConfig(), socket_timeout=0.05
    )
    client.ping()
    return client


class Reader(threading.Thread):
    def __init__(self, client):
        super().__init__(daemon=True)
        self.client = client
        self.last_return = time.monotonic()

    def run(self):
        for key in cycle(KEYS):
            with suppress(Exception):  # An error also shows that the call has returned.
                self.client.get(key)
            self.last_return = time.monotonic()

    def place(self):
        frame = traceback.extract_stack(sys._current_frames()[self.ident])[-1]  # noqa: SLF001
        return f"{frame.name}: {frame.line}"


def main(port):
    shared, writer = caching_client(port), redis.Redis("127.0.0.1", port)
    readers = [Reader(shared if FAULT else caching_client(port)) for _ in range(4)]
    writer.mset(dict.fromkeys(KEYS, 0))
    for reader in readers:
        reader.start()
    end = time.monotonic() + 30
    keys = cycle(KEYS)
    while time.monotonic() < end:
        writer.incr(next(keys))
        time.sleep(0.002)
        if all(time.monotonic() > reader.last_return + 10 for reader in readers):
            print("No read has returned for 10 s. The threads wait here:")
            print(*sorted(reader.place() for reader in readers), sep="\n")
            return True
    print("The reads still return after 30 s.")
    return False


with redis_server() as port:
    sys.exit(main(port))
