"""Test that a replicated stream of NATS 2.15.1 with `sync_interval: always` loses nothing.

This needs `nats-server` and `pip install nats-py==2.17.0`.

gong search nats_jetstream.py --time 600            puts, and reads confirmed by conditional publishes
gong search nats_jetstream.py:scaling --time 600    the same, while the number of replicas changes
gong search nats_jetstream.py:purging --time 60     purges that keep the last message of a subject
gong search nats_jetstream.py:racing --time 60      publishes that expect the last message's ID
gong search nats_jetstream.py:chained --time 60     the same, but the ID is never wrong
"""

import json
import logging
from base64 import b64decode
from contextlib import suppress
from dataclasses import replace
from urllib.request import urlopen

import nats
from nats.errors import NoRespondersError
from nats.js.errors import APIError, NoStreamResponseError

import gong
from gong.harness.faults import Need

STREAM = {"name": "S", "subjects": ["s.>"], "max_msgs_per_subject": 10}
NO_MESSAGE, WRONG_ID, WRONG_SEQUENCE = 10037, 10070, (10071, 10164)
EXPECTED = "Nats-Expected-Last-Subject-Sequence"
ID, EXPECTED_ID = "Nats-Msg-Id", "Nats-Expected-Last-Msg-Id"

logging.getLogger("nats").addHandler(logging.NullHandler())  # it logs every broken connection


class Client:
    served_by = None  # every server forwards requests to the leader of the stream

    def __init__(self, connection):
        self.close, self.request = connection.close, connection.request
        self.js = connection.jetstream(timeout=3)

    async def find(self, **query):
        """Return the value and the sequence number of a message, or None and 0."""
        response = await self.request("$JS.API.STREAM.MSG.GET.S", json.dumps(query).encode(), 3)
        match json.loads(response.data):
            case {"message": message}:
                return json.loads(b64decode(message["data"])), message["seq"]
            case {"error": error} if error["err_code"] == NO_MESSAGE:
                return None, 0
        raise RuntimeError(response.data)

    async def publish(self, key, value, headers):
        """Return the message's sequence number, or the reason why it was rejected."""
        try:
            body = json.dumps(value).encode()
            return (await self.js.publish(f"s.{key}", body, headers=headers)).seq
        except APIError as error:
            if error.err_code in WRONG_SEQUENCE:
                return "wrong sequence"
            if error.err_code == WRONG_ID:
                return "wrong ID"
            raise

    async def put(self, key, value):
        return await self.publish(key, value, {})

    async def get(self, key):
        # A deposed leader may serve a stale read, so a conditional publish confirms each read.
        while True:
            value, sequence = await self.find(last_by_subj=f"s.{key}")
            unchanged = {EXPECTED: str(sequence), f"{EXPECTED}-Subject": f"s.{key}"}
            if await self.publish("reads", None, unchanged) != "wrong sequence":
                return value

    async def race(self, key, name):
        last, _ = await self.find(last_by_subj=f"s.{key}")
        return await self.publish(key, name, {ID: name, EXPECTED_ID: last or ""})

    async def chain(self, key, name):
        # The leader checks the sequence number first. If that is right, so is the ID.
        last, sequence = await self.find(last_by_subj=f"s.{key}")
        headers = {ID: name, EXPECTED_ID: last or "", EXPECTED: str(sequence)}
        return await self.publish(key, name, headers)

    async def purge(self, key):
        await self.js.purge_stream("S", subject=f"s.{key}", keep=1)

    async def first(self, key):
        """Return the sequence number of the key's oldest message, or 0."""
        return (await self.find(next_by_subj=f"s.{key}"))[1]

    async def scale(self, replicas):
        with suppress(APIError):
            await self.js.update_stream(**STREAM, num_replicas=replicas)


def monitor(node, path):
    with urlopen(f"http://{node.address('monitor')}/{path}", timeout=2) as response:
        return json.load(response)


class Nats(gong.System):
    definite = (NoRespondersError, NoStreamResponseError)
    async_library = "asyncio"

    def set_up(self, node):
        routes = ", ".join(f"nats://{node.way_to(other, 'routes')}" for other in node.others)
        (node.data / "server.conf").write_text(f"""
            server_name: {node.name}
            listen: "{node.address()}"
            http: "{node.address("monitor")}"
            jetstream {{ store_dir: ".", sync_interval: always }}
            cluster {{
                name: gong, listen: "{node.address("routes")}", routes: [{routes}]
                no_advertise: true
            }}
        """)

    def command(self, node):
        return ["nats-server", "--config", "server.conf"]

    async def begin(self, nodes):
        client = await self.client(nodes[0])
        await client.js.add_stream(**STREAM, num_replicas=3)
        await client.close()

    async def client(self, node):
        retries = {"allow_reconnect": False, "max_reconnect_attempts": 1, "reconnect_time_wait": 0}
        return Client(await nats.connect(node.address(), **retries))

    def is_healthy(self, node):
        return monitor(node, "healthz")["status"] == "ok"

    def leads(self, node):
        (account,) = monitor(node, "jsz?streams=true")["account_details"]
        return account["stream_detail"][0]["cluster"]["leader"] == node.name


class CatchUp(gong.Fault):
    """Restart the other nodes while one is down, so that it must catch up from their snapshots."""

    needs = (Need.KILL, Need.TERMINATE)

    def inject(self, cluster, random):
        behind, *others = random.sample(cluster.nodes, len(cluster.nodes))
        cluster.kill(behind)
        cluster.sleep(random.uniform(0.5, 2))
        cluster.terminate(*others)


class CrashInScaling(gong.Fault):
    """Scale the stream down and up again, and kill a node during each change."""

    def inject(self, cluster, random):
        for replicas in (random.choice([1, 1, 2]), 3):
            victims = random.choice([cluster.leaders(), cluster.leaders(), cluster.nodes])
            cluster.client(random.choice(cluster.nodes)).scale(replicas)
            cluster.sleep(random.uniform(0, 0.5))
            cluster.kill(*victims)
            cluster.sleep(random.uniform(0, 1))
            cluster.start(*victims)
            cluster.sleep(2)


def put_or_purge(context):
    key = f"k{context.serial // 8}"
    if context.random.random() < 0.7:
        return gong.Request("put", key, context.serial)
    return gong.Request("purge", key)


def purged_messages_stay_purged(history):
    def successful(f, key=None):
        found = (o for o in history.operations if o.f == f and o.outcome is gong.Outcome.OK)
        return [o for o in found if key in (None, o.key)]

    for read in successful("first"):
        for purge in successful("purge", read.key):
            for put in successful("put", read.key):
                if 0 < read.output < put.output and put.return_time < purge.call_time:
                    yield [put, purge, read], f"the purged message {read.output} is back"
                    return


def no_correct_id_is_rejected(history):
    for operation in history.operations:
        if operation.output == "wrong ID":
            yield operation, "the publish expected the ID of the last message"


def sequence_numbers_are_unique(history):
    holders = {}
    for operation in history.operations:
        if operation.f != "first" and isinstance(operation.output, int):
            holder = holders.setdefault(operation.output, operation)
            if holder is not operation:
                yield [holder, operation], "two messages have the same sequence number"


def publishing(f, *invariants):
    return gong.Workload(
        lambda context: gong.Request(f, "log", f"m{context.serial}"),
        invariants=[sequence_numbers_are_unique, *invariants],
        final=gong.Request("first", "log"),
    )


purges = gong.Workload(
    put_or_purge,
    invariants=[purged_messages_stay_purged],
    final=lambda keys: [gong.Request("first", key) for key in keys],
)
test = gong.Test(system=Nats, workload="kv", faults=["all", "terminate", CatchUp()])
scaling = replace(test, faults=[CrashInScaling()], clients=3, rate=30, time_limit_s=20)
_small = replace(test, clients=3, rate=10, time_limit_s=10)
purging = replace(_small, workload=purges, faults=["kill-all"])
racing = replace(_small, workload=publishing("race"), faults=[])
chains = publishing("chain", no_correct_id_is_rejected)
chained = replace(_small, workload=chains, faults=[CatchUp()], time_limit_s=20)
