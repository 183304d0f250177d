"""Test that Patroni 4.1.5 loses no commit in its synchronous modes.

This needs `etcd`, PostgreSQL's programs on PATH, and `pip install patroni[etcd3,psycopg3]==4.1.5`.

gong search patroni_quorum.py --time 600                 `synchronous_mode: quorum`
gong search patroni_quorum.py:synchronous --time 600     `synchronous_mode: on`

PostgreSQL can show a commit before it is replicated, so each key is written once and read only
after the last fault.
"""

import json
import time
from dataclasses import replace
from urllib.request import urlopen

import psycopg

import gong
from gong.harness.faults import Ability, Need, Role


class Client:
    def __init__(self, node):
        address = {"host": node.host, "port": node.port(), "user": "postgres"}
        self.db = psycopg.connect(**address, connect_timeout=3, autocommit=True)
        self.close = self.db.close

    def get(self, key):
        # A standby refuses to lock a row, so only the primary serves reads.
        row = self.db.execute("SELECT value FROM kv WHERE key = %s FOR SHARE", [key]).fetchone()
        return row and row[0]

    def put(self, key, value):
        self.db.execute("INSERT INTO kv VALUES (%s, %s)", [key, value])


def ask(node, path):
    with urlopen(f"http://{node.address('api')}/{path}", timeout=2) as response:
        return json.load(response)


class Patroni(gong.System):
    """Each node runs a member of etcd, Patroni and PostgreSQL."""

    mode = "quorum"
    definite = (psycopg.errors.ReadOnlySqlTransaction,)
    start_timeout_s = 120

    def set_up(self, node):
        peers = ",".join(f"{n.name}=http://{n.address('peers')}" for n in node.all)
        clients, own = (f"http://{node.address(port)}" for port in ("etcd", "peers"))
        etcd = {
            "name": node.name,
            "initial-cluster": peers,
            "heartbeat-interval": 500,
            "election-timeout": 2500,
            "listen-client-urls": clients,
            "advertise-client-urls": clients,
            "listen-peer-urls": own,
            "initial-advertise-peer-urls": own,
        }
        cluster = {
            "synchronous_mode": self.mode,
            "postgresql": {"use_pg_rewind": True, "parameters": {"shared_buffers": "16MB"}},
        }
        patroni = {
            "scope": "gong",
            "name": node.name,
            "etcd3": {"hosts": [n.address("etcd") for n in node.all]},
            "restapi": {"listen": node.address("api"), "connect_address": node.address("api")},
            "bootstrap": {"dcs": cluster, "initdb": ["no-sync", {"auth": "trust"}]},
            "postgresql": {
                "listen": node.address(),
                "connect_address": node.address(),
                "data_dir": str(node.data / "postgres"),
                "pgpass": str(node.data / "pgpass"),
                "authentication": {
                    role: {"username": "postgres"} for role in ("superuser", "replication")
                },
                "parameters": {"unix_socket_directories": ""},
                "basebackup": {"checkpoint": "fast"},
                "pg_hba": ["host all,replication all all trust"],
            },
        }
        (node.data / "etcd.yml").write_text(json.dumps(etcd))
        (node.data / "patroni.yml").write_text(json.dumps(patroni))

    def command(self, node):
        both = "etcd --config-file etcd.yml & exec patroni patroni.yml"
        return ["unshare", "--map-user=1000", "sh", "-c", both]  # PostgreSQL refuses to be root

    def begin(self, nodes):
        (primary,) = filter(self.leads, nodes)
        with Client(primary).db as db:
            db.execute("CREATE TABLE kv (key text PRIMARY KEY, value text)")
        # Patroni does not fail over until it has recorded a synchronous standby.
        while not any(m["role"].endswith("_standby") for m in ask(primary, "cluster")["members"]):
            time.sleep(1)

    def client(self, node):
        return Client(node)

    def is_healthy(self, node):
        return ask(node, "patroni")["state"] == "running"

    def leads(self, node):
        return ask(node, "patroni")["role"] == "primary"


class SynchronousPatroni(Patroni):
    mode = "on"


class KillTwoPrimaries(gong.Fault):
    """Kill the primary and then its successor. The first one returns first."""

    role, needs = Role.LEADER, (Need.LEADER, Need.KILL, Ability.SLOW)
    timeout_s = 180

    def inject(self, cluster, random):
        # On a slow link, the standby needs a moment to follow the successor.
        a, b = (node for node in cluster.nodes if node not in cluster.targets)
        cluster.set_links(lambda n: (n.slow(a, b, delay_s=0.15), n.slow(b, a, delay_s=0.15)))
        cluster.kill(*cluster.targets)
        successors = self.wait_for_primary(cluster)
        cluster.sleep(random.uniform(5, 9))
        cluster.kill(*successors)
        cluster.start(*cluster.targets)
        self.wait_for_primary(cluster)

    def wait_for_primary(self, cluster):
        for _ in range(120):
            if primaries := cluster.leaders():
                return primaries
            cluster.sleep(0.5)
        return []


workload = gong.Workload(
    lambda context: gong.Request("put", f"k{context.serial}", f"v{context.serial}"),
    model="kv",
    final=lambda keys: [gong.Request("get", key) for key in keys],
)
test = gong.Test(
    system=Patroni,
    workload=workload,
    faults=[KillTwoPrimaries()],
    clients=3,
    rate=3,
    fault_interval_s=10,
    time_limit_s=90,
)
synchronous = replace(test, system=SynchronousPatroni)
