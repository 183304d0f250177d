"""Patroni 4.1.5 with `synchronous_mode: quorum` promotes a former primary that lacks commits.

n3 has a slower link to etcd, which decides the races for the leader's lock against it.
The script exits with status 1 if a commit is lost. As a control, pass `on`, which selects the
other synchronous mode. This needs `etcd`, `unshare`, PostgreSQL's programs on PATH, and
`pip install patroni[etcd3,psycopg3]`.
"""

import json
import select
import socket
import socketserver
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, suppress
from pathlib import Path
from threading import Thread  # noqa: TID251
from urllib.request import urlopen

# Status 1 means that the bug is present, so any other failure exits with 2.
sys.excepthook = lambda *error: (sys.__excepthook__(*error), sys.exit(2))

import psycopg  # noqa: E402

MODE = sys.argv[1] if sys.argv[1:] else "quorum"


def free_address():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return f"127.0.0.1:{listener.getsockname()[1]}"


def wait_until(condition):
    for _ in range(400):
        with suppress(OSError, psycopg.Error):
            if result := condition():
                return result
        time.sleep(0.5)
    raise TimeoutError


class SlowLink(socketserver.BaseRequestHandler):
    def handle(self):
        host, port = etcd_address.split(":")
        with suppress(OSError), socket.create_connection((host, port)) as etcd:
            other = {etcd: self.request, self.request: etcd}
            while data := (source := select.select(other, (), ())[0][0]).recv(65536):
                time.sleep(0.1)
                other[source].sendall(data)


def open_slow_link():
    proxy = socketserver.ThreadingTCPServer(("127.0.0.1", 0), SlowLink)
    proxy.daemon_threads = True
    Thread(target=proxy.serve_forever, daemon=True).start()
    return f"127.0.0.1:{proxy.server_address[1]}"


class Server:
    def __init__(self, *command):
        self.directory = Path(stack.enter_context(tempfile.TemporaryDirectory()))
        # PostgreSQL refuses to be root, and leaves Patroni's process group.
        self.command = ["unshare", "--map-user=1000", "--pid", "--kill-child", "--mount-proc"]
        self.command += ["sh", "-c", '"$@" & wait', "sh", *command]

    def start(self):
        with (self.directory / "log").open("a") as log:
            self.process = subprocess.Popen(
                self.command, cwd=self.directory, stderr=log, stdout=log
            )
        stack.callback(self.kill)

    def kill(self):
        """Kill all processes of the server, by ending their PID namespace."""
        self.process.kill()
        self.process.wait()


class Node(Server):
    def __init__(self, name, etcd):
        super().__init__("patroni", "patroni.yml")
        self.name, self.api, self.address = name, free_address(), free_address()
        cluster = {"synchronous_mode": MODE, "postgresql": {"use_pg_rewind": True}}
        user = {"username": "postgres"}
        settings = {
            "scope": "test",
            "name": name,
            "etcd3": {"host": etcd, "use_proxies": True},
            "restapi": {"listen": self.api, "connect_address": self.api},
            "bootstrap": {"dcs": cluster, "initdb": ["no-sync", {"auth": "trust"}]},
            "postgresql": {
                "listen": self.address,
                "connect_address": self.address,
                "data_dir": str(self.directory / "postgres"),
                "pgpass": str(self.directory / "pgpass"),
                "authentication": {"superuser": user, "replication": user},
                "parameters": {"unix_socket_directories": ""},
                "basebackup": {"checkpoint": "fast"},
            },
        }
        (self.directory / "patroni.yml").write_text(json.dumps(settings))
        self.start()

    def status(self):
        with urlopen(f"http://{self.api}/patroni", timeout=5) as response:
            return json.load(response)

    def sql(self, statement):
        with psycopg.connect(f"postgresql://postgres@{self.address}", autocommit=True) as db:
            cursor = db.execute(statement)
            return cursor.fetchall() if cursor.description else None

    def synchronous_standbys(self):
        members = json.load(urlopen(f"http://{self.api}/cluster", timeout=5))["members"]
        return [each["name"] for each in members if each["role"].endswith("_standby")]


def wait_for_primary(*candidates):
    return wait_until(lambda: [n for n in candidates if n.status()["role"] == "primary"])[0]


with ExitStack() as stack:
    etcd_address, peers = free_address(), f"http://{free_address()}"
    Server(
        *("etcd", "--listen-client-urls", f"http://{etcd_address}", "--listen-peer-urls", peers),
        *("--advertise-client-urls", f"http://{etcd_address}"),
    ).start()
    wait_until(lambda: urlopen(f"http://{etcd_address}/health", timeout=5).read())
    first = wait_for_primary(Node("n1", etcd_address))
    nodes = [first, Node("n2", etcd_address), Node("n3", open_slow_link())]
    wait_until(lambda: len(first.synchronous_standbys()) == (2 if MODE == "quorum" else 1))
    first.sql("CREATE TABLE t (writer text)")
    first.sql("INSERT INTO t VALUES ('first primary')")
    first.kill()

    second = wait_for_primary(*(node for node in nodes if node is not first))
    (third,) = (node for node in nodes if node not in (first, second))
    wait_until(lambda: third.name in second.synchronous_standbys())
    second.sql("INSERT INTO t VALUES ('second primary')")
    wait_until(lambda: len(third.sql("SELECT * FROM t")) == 2)
    print(f"{first.name} was killed. {second.name} committed a row, and {third.name} has it.")
    second.kill()
    first.start()
    wait_until(lambda: first.status()["state"] == "running")
    for node in (first, third):
        print(f"{node.name} is at", *node.sql("SELECT pg_last_wal_replay_lsn()")[0])

    last = wait_for_primary(first, third)
    rows = last.sql("SELECT * FROM t")
    print(f"{second.name} was killed. {last.name} is now the primary, and has {rows}.")
    sys.exit(len(rows) != 2)
