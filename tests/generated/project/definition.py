"""The test that a user would write for the store, for each kind of system that has one in Python."""

import shlex
import sys
import time
from pathlib import Path

from mischief import CASE, NOISE, visit
from store import call

import gong

FRONT, BACK, ORDER = CASE["front"], CASE["back"], CASE["operation"]
STORE = [sys.executable, "-S", str(Path(__file__).with_name("store.py"))]


class Operations:
    """The methods of all workloads, on top of `send`."""

    def txn(self, steps):
        is_write = any(f != "r" for f, _, _ in steps)
        return self.send(steps) if visit("test", "write" if is_write else "read") else steps

    def get(self, key):
        return self.txn([["r", key, None]])[0][2]

    def put(self, key, value):
        self.txn([["w", key, value]])

    def append(self, key, value):
        self.txn([["concatenate", key, value]])

    def add(self, value):
        self.txn([["append", "orders", value]])

    def read(self):
        return self.get("orders") or []

    def report(self):
        found = {"orders": self.read(), **({NOISE: NOISE} if NOISE else {})}
        return found | ({"at": time.time()} if CASE["has_timestamp"] else {})


setattr(Operations, ORDER, Operations.add)


class Client(Operations):
    def __init__(self, node):
        visit("test", "connect")
        self.address = node.address()

    def send(self, steps):
        return call(self.address, steps)


class StackClient(Operations, gong.StackClient):
    def __init__(self):
        visit("test", "connect")

    def send(self, steps):
        return getattr(self, FRONT.replace("-", "_")).post("/", json=steps).json()


class Adapter(gong.System):
    nodes, settle_s, start_timeout_s = CASE["nodes"], 1, 5
    cluster_sizes = tuple(CASE["cluster_sizes"])
    definite = (ConnectionRefusedError,)

    def command(self, node):
        if node.number == 1:
            data = node.data.parent if CASE["has_data_elsewhere"] else node.data
            return [*STORE, "back", node.address(), data]
        return [*STORE, "front", node.address(), node.data, node.way_to(node.all[0])]

    def client(self, node):
        return Client(node)

    def set_up(self, _node):
        visit("test", "set_up")

    def is_healthy(self, node):
        return visit("test", "health") and bool(call(node.address(), []))


class WithoutFailover(Adapter):
    def leads(self, node):
        return self.is_healthy(node) and node.number == 1


class Own(gong.Fault):
    def inject(self, _cluster, _random):
        visit("test", "inject")

    def heal(self, _cluster):
        visit("test", "heal")


def no_order_is_lost(history):
    visit("test", "invariant")
    done = [each for each in history.operations if each.outcome is gong.Outcome.OK]
    reports = [each for each in done if each.f == "report"]
    for each in done:
        if each.f == ORDER and reports and each.value not in reports[-1].output["orders"]:
            yield each, f"order {each.value} is lost{NOISE}"


def order(context):
    return gong.Request(ORDER, value=context.serial)


def use_secrets(context):
    """Store secrets of one length under a secret key, and build one of them from two halves."""
    first, *others = CASE["values"]
    value = others[context.serial // 2 % len(others)]
    if CASE["workload"] == "halves" and context.serial % 2:
        half = len(first) // 2
        return gong.Request(
            "append", "k", first[half:] if context.serial % 4 == 3 else first[:half]
        )
    key = "k" if CASE["workload"] == "halves" else first
    return gong.Request("put", key, value) if context.serial % 2 else gong.Request("get", key)


def workload():
    is_checked = (CASE["step"], CASE["behaviour"]) != ("invariant", "removed")
    if CASE["workload"] == "orders":
        invariants = gong.exactly_once(ORDER, "read") if is_checked else [lambda _: None]
        return gong.Workload(order, invariants=invariants)
    if CASE["workload"] == "invariant":
        invariants = [no_order_is_lost if is_checked else lambda _: None]
        is_read = (CASE["step"], CASE["behaviour"]) != ("read", "removed")
        final = {"final": gong.Request("report")} if is_read else {}
        return gong.Workload(order, invariants=invariants, **final)
    if CASE["workload"] in ("secrets", "halves"):
        return gong.Workload(use_secrets, model="kv")
    return CASE["workload"]


def set_up(client):
    if CASE["is_armed_by_set_up"]:  # a visit changes a global variable, which rules out reuse
        client.send([["arm", None, False]])
    else:
        visit("test", "set_up")


def system():
    if CASE["kind"] == "adapter":
        return WithoutFailover if "kill-leader" in CASE["faults"] else Adapter
    options = {"client": StackClient, "set_up": set_up, **CASE["stack"]}
    if CASE["kind"] != "stack":
        return gong.Stack.from_compose(CASE["compose"], **options)
    place = ["{host}:{port}", "{data}"]
    kind = gong.Server if CASE["cache"] else gong.Service
    back = kind([*STORE, "back", *place, *CASE["flags"]], env=CASE["environment"])
    front = gong.Service([*STORE, "front", *place, f"{{{BACK}.address}}"])
    migrate = shlex.join([*STORE, "step", "test", "migrate"])
    if CASE["cache"]:
        migrate = [[*STORE, "migrate", f"{{{BACK}.address}}"]]
    return gong.Stack(migrate=migrate, **{BACK: back, FRONT: front}, **options)


faults = [Own() if each == "own" else each for each in CASE["faults"]]
test = gong.Test(system(), workload(), faults)
