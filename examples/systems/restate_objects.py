"""Test that the virtual objects of a Restate 1.8.1 cluster execute each request exactly once.

This needs `npm install --global @restatedev/restate-server@1.8.1` and
`pip install restate-sdk==1.5.5 hypercorn`.

gong search restate_objects.py --time 600

Clients repeat a failed request on another node, with the same idempotency key. Appends pass through
a second service, and therefore often from one partition to the other. The services run in gong's
own process, which the nodes reach on the loopback interface of virtual time.
"""

import asyncio  # noqa: TID251
import json
import time
from contextlib import suppress
from urllib.request import Request, urlopen
from uuid import uuid4

import hypercorn.asyncio
import restate

import gong

cell, relay = restate.VirtualObject("Cell"), restate.Service("Relay")


@cell.handler()
async def execute(context, request):
    value = await context.get("value")
    match request:
        case ["put", new]:
            context.set("value", new)
        case ["append", text]:
            context.set("value", (value or "") + text)
        case ["cas", old, new] if old == value:
            context.set("value", new)
    return [value]


@relay.handler()
async def forward(context, request):
    return await context.object_call(execute, request[0], request[1:])


def post(address, path, body, headers=()):
    headers = {"Content-Type": "application/json", **dict(headers)}
    request = Request(f"http://{address}/{path}", json.dumps(body).encode(), headers)
    with urlopen(request, timeout=3) as response:  # noqa: S310
        return json.load(response)


class Client:
    served_by = None  # every node forwards requests to the leader of their partition

    def __init__(self, node):
        self.nodes = [node, *node.others]

    def call(self, path, *request):
        """Return the object's value before the request."""
        once = {"Idempotency-Key": uuid4().hex}
        for node in self.nodes[:-1]:
            with suppress(OSError):
                return post(node.address(), path, request, once)[0]
        return post(self.nodes[-1].address(), path, request, once)[0]

    def get(self, key):
        return self.call(f"Cell/{key}/execute", "get")

    def put(self, key, value):
        self.call(f"Cell/{key}/execute", "put", value)

    def cas(self, key, old, new):
        return self.call(f"Cell/{key}/execute", "cas", old, new) == old

    def append(self, key, text):
        self.call("Relay/forward", key, "append", text)


class Restate(gong.System):
    operation_timeout_s, start_timeout_s = 10, 60

    def set_up(self, node):
        (node.data / "restate.toml").write_text(f"""
            node-name = "{node.name}"
            base-dir = "."
            auto-provision = {json.dumps(node.number == 1)}
            default-num-partitions = 2
            default-replication = 2
            disable-telemetry = true
            log-disable-ansi-codes = true
            log-format = "compact"
            listen-mode = "tcp"
            bind-address = "{node.address("fabric")}"
            advertised-address = "http://{node.address("fabric")}"
            metadata-client.addresses = {[f"http://{n.address('fabric')}" for n in node.all]}
            admin.bind-address = "{node.address("admin")}"
            ingress.bind-address = "{node.address()}"
        """)

    def command(self, node):
        return ["restate-server", "--config-file", "restate.toml", "--no-logo"]

    async def begin(self, nodes):
        address = nodes[0].address("services")
        config = hypercorn.Config.from_mapping(bind=address, errorlog=None)
        app, forever = restate.app([cell, relay]), asyncio.Event().wait
        serving = hypercorn.asyncio.serve(app, config, shutdown_trigger=forever)
        self.services = asyncio.create_task(serving)
        await asyncio.to_thread(self.register, nodes[0], address)

    def register(self, node, address):
        while True:  # until the cluster has formed
            with suppress(OSError):
                post(node.address("admin"), "deployments", {"uri": f"http://{address}"})
                return Client(node).get("first")
            time.sleep(1)

    def client(self, node):
        return Client(node)


test = gong.Test(system=Restate, workload="kv", faults=["all", "terminate"], virtual_time=True)
