"""Simulate the clients of three nodes, with a known period in which the service or one node is down."""

from dataclasses import dataclass
from heapq import heappop, heappush
from math import inf
from random import Random

from gong.history import History, Info, Operation, Outcome

DOWN_AT_S, RESTARTED_S, END_S = 5.0, 14.0, 18.0
_TOOK_S = 0.004


@dataclass(frozen=True, kw_only=True)
class Scenario:
    """Node 0 is down from `DOWN_AT_S`, and for `outage_s` no other node serves either."""

    seed: int
    outage_s: float
    is_restarted_late: bool
    """Whether node 0 stays down after the outage, until `RESTARTED_S`."""
    clients: int
    rate: float
    writes: float
    routing: str
    """A client is "pinned" to a node, chooses one at "random", or is "sticky" until an error."""
    symptom: str
    """A request is "refused", "lost" until its timeout, or "delayed" until the node serves again."""
    timeout_s: float

    def serves_from(self, node, time):
        is_late = node == 0 and self.is_restarted_late
        until = RESTARTED_S if is_late else DOWN_AT_S + self.outage_s
        return until if DOWN_AT_S <= time < until else time


def drawn(seed, **choices):
    """Return a scenario with one of the given or the usual values for each field."""
    random = Random(seed)
    usual = {
        "outage_s": (0.6, 1.05, 3.0),
        "is_restarted_late": (False, True),
        "clients": (1, 2, 3, 6, 30),
        "rate": (2, 10, 50),
        "writes": (0.1, 0.5, 0.9),
        "routing": ("pinned", "random", "sticky"),
        "symptom": ("refused", "lost", "delayed"),
        "timeout_s": (0.5, 1.0, 5.0),
    }
    return Scenario(seed=seed, **{k: random.choice(v) for k, v in (usual | choices).items()})


def _response(scenario, node, now, random):
    wait_s = scenario.serves_from(node, now) - now
    took_s = _TOOK_S * random.uniform(0.5, 2)
    if not wait_s or (scenario.symptom == "delayed" and wait_s < scenario.timeout_s):
        return wait_s + took_s, Outcome.OK
    if scenario.symptom == "refused":
        return took_s, Outcome.FAILED
    return scenario.timeout_s, Outcome.UNKNOWN


def history_of(scenario):
    """At each tick of the rate, the client that has been free for longest sends a request."""
    random, operations = Random(scenario.seed), []
    clients = [(0.0, client, client, 0) for client in range(scenario.clients)]
    for tick in range(int(END_S * scenario.rate)):
        now = (tick + random.random()) / scenario.rate
        if clients[0][0] > now:
            continue
        _, client, process, last = heappop(clients)
        node = {"pinned": client % 3, "random": random.randrange(3), "sticky": last}[
            scenario.routing
        ]
        took_s, outcome = _response(scenario, node, now, random)
        operation = Operation(
            index=len(operations),
            process=process,
            f="write" if random.random() < scenario.writes else "read",
            outcome=outcome,
            call=0,
            return_=None,
            call_time=int(now * 1e9),
            return_time=int((now + took_s) * 1e9),
            node=f"n{node}",
        )
        operations.append(operation)
        if outcome is Outcome.UNKNOWN:
            process += scenario.clients
        if outcome is not Outcome.OK:
            node = (node + 1) % 3
        heappush(clients, (now + took_s, client, process, node))
    return History(operations=operations)


@dataclass(frozen=True, kw_only=True)
class Crash:
    """The true times of a scenario in which a run has killed its leader, node 0."""

    elected_s: float
    seen_s: float
    """When gong saw the successor, which may be long after that has served."""
    healed_s: float
    restarted_s: float
    """When the healing began, and when it was complete."""


def crash_of(scenario):
    """Unless it is restarted late, the old leader returns just before the service does."""
    random, serving_s = Random(scenario.seed), DOWN_AT_S + scenario.outage_s
    healed_s = RESTARTED_S if scenario.is_restarted_late else serving_s - 0.05
    elected_s = serving_s - random.choice((0.01, 0.2))
    return Crash(
        elected_s=elected_s,
        seen_s=elected_s + random.choice((0, 0.1, 1)),
        healed_s=healed_s,
        restarted_s=healed_s + random.choice((0.1, 1)),
    )


def run_of(scenario, crash, *others, load_ends_s=END_S):
    """Return the history with a run's annotations. `others` have a time, a name and a value."""
    loss = {"nodes": ["n0"], "shards": [], "bound_s": 10, "is_tolerable": True}
    loss["until"] = int(crash.healed_s * 1e9)
    events = [
        (0, "leader", {"node": "n0"}),
        (DOWN_AT_S, "kill", {"node": "n0", "nemesis": "kill-leader", "leader": True, "starts": 1}),
        (crash.seen_s, "leader", {"node": "n1"}),
        (crash.restarted_s, "restart", {"node": "n0", "ends": 1, "leader_loss": loss}),
        (load_ends_s, "load-ends", None),
        *others,
    ]
    return History(
        operations=[o for o in history_of(scenario).operations if o.call_time <= load_ends_s * 1e9],
        annotations=[
            Info(process="nemesis", f=f, value=value, time=int(time_s * 1e9))
            for time_s, f, value in sorted(events, key=lambda event: event[0])
            if time_s < inf
        ],
        header={"nemesis": ["kill-leader"], "nodes": 3},
    )
