"""Valkey 9.1.2 loses migrated keys if it rewrites its AOF during CLUSTER MIGRATESLOTS.

The servers have `aof-use-rdb-preamble no`. The import itself triggers the rewrite, and the keys
disappear at the next clean restart. The script then exits with status 1. As a control, pass
`--aof-use-rdb-preamble yes`. This needs `valkey-server` and `pip install valkey`.
"""

import socket
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, suppress

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

import valkey  # noqa: E402

KEYS = [f"{{a}}{number}" for number in range(1000)]
SLOT = 15495  # the slot of the tag {a}


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return str(listener.getsockname()[1])


def wait_until(condition):
    for _ in range(600):
        with suppress(valkey.ConnectionError):
            if condition():
                return
        time.sleep(0.1)
    raise TimeoutError


class Server:
    def __init__(self):
        self.directory = stack.enter_context(tempfile.TemporaryDirectory())
        self.port, self.bus = free_port(), free_port()
        self.send = valkey.Valkey("127.0.0.1", self.port, decode_responses=True).execute_command
        self.start()

    def start(self):
        command = ["valkey-server", "--bind", "127.0.0.1", "--port", self.port, "--save", ""]
        command += ["--cluster-enabled", "yes", "--cluster-port", self.bus]
        command += ["--appendonly", "yes", "--appendfsync", "always"]
        command += ["--aof-use-rdb-preamble", "no", *sys.argv[1:]]
        self.process = subprocess.Popen(command, cwd=self.directory, stdout=subprocess.DEVNULL)
        stack.callback(self.stop)
        wait_until(lambda: self.send("PING"))

    def stop(self):
        self.process.terminate()
        self.process.wait()


with ExitStack() as stack:
    source, target = Server(), Server()
    target.send("CLUSTER", "ADDSLOTSRANGE", 0, 8191)
    source.send("CLUSTER", "ADDSLOTSRANGE", 8192, 16383)
    source.send("CLUSTER", "MEET", "127.0.0.1", target.port, target.bus)
    wait_until(lambda: all("state:ok" in s.send("CLUSTER", "INFO") for s in (source, target)))
    # 200 MB are well above the 64 MB at which Valkey first rewrites its AOF by default.
    for key in KEYS:
        source.send("SET", key, "x" * 200_000)

    name = target.send("CLUSTER", "MYID")
    source.send("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", SLOT, SLOT, "NODE", name)
    wait_until(lambda: "success" in source.send("CLUSTER", "GETSLOTMIGRATIONS")[0])
    wait_until(lambda: not target.send("INFO")["aof_rewrite_in_progress"])
    print(f"After the migration: source {source.send('DBSIZE')}, target {target.send('DBSIZE')}")

    target.stop()
    target.start()
    print(f"After a restart: source {source.send('DBSIZE')}, target {target.send('DBSIZE')}")
    wait_until(lambda: "state:ok" in target.send("CLUSTER", "INFO"))
    sys.exit(target.send("EXISTS", *KEYS) != len(KEYS))
