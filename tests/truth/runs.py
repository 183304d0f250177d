"""Draw the arguments of a run, together with what is true of its system."""

from dataclasses import dataclass, field
from pathlib import Path
from random import Random

SMALL = f"{Path(__file__).with_name('adapter.py')}:Small"
REGISTERS = ("register", "cas-register", "kv")
OBJECTS = {
    **dict.fromkeys((*REGISTERS, "bank", "swap-register", "range-kv"), "Values"),
    **dict.fromkeys(("txn-list-append", "txn-rw-register", "txn-rmw-register"), "Values"),
    **dict.fromkeys(("versioned-kv", "revisioned-kv"), "Versions"),
    **dict.fromkeys(("append-list", "offset-log", "kafka-log"), "Lists"),
    **dict.fromkeys(("set", "eventual-set"), "Set"),
    **dict.fromkeys(("fifo-queue", "at-least-once-queue"), "Queue"),
    **dict.fromkeys(("counter", "eventual-counter", "unique-ids"), "Counter"),
}
"""The workloads of the small server, each with the object that serves it."""
WITHOUT_KEYS = ("Set", "Queue", "Counter")
WEAK = ("kafka-log", "eventual-set", "eventual-counter", "at-least-once-queue", "unique-ids")
LEVELS = ("read-committed", "snapshot-isolation", "serializable", "strict-serializable")
ETCD_WORKLOADS = ("versioned-kv", "revisioned-kv", "range-kv", "mvcc-kv", "swap-register", "bank")

PROCESS_FAULTS = ("kill", "kill-all", "pause", "terminate", "break", "kill-recovering")
LINK_FAULTS = ("partition", "partition-one", "partition-one-way", "partition-clients", "slow")
LEADER_FAULTS = ("kill-leader", "pause-leader", "partition-leader", "partition-bridge", "lag")
DISK_FAULTS = ("power-cut", "power-cut-all", "disk-slow")


@dataclass
class Run:
    """`flaw` is None for a healthy system, and otherwise as in `server.py`, or "stale"."""

    system: str
    workload: str
    flaw: str | None = None
    options: dict[str, object] = field(default_factory=dict)
    """A value of None stands for a flag, and a list for a repeated option."""

    @property
    def words(self):
        words = [f"--system={self.system}", f"--workload={self.workload}"]
        for name, values in self.options.items():
            listed = values if isinstance(values, list) else [values]
            words += (f"--{name}" if each is None else f"--{name}={each}" for each in listed)
        return words

    @property
    def has_stamps(self):
        return self.system != "gong" and "linearizable" in guarantees(self.workload)

    def __str__(self):
        system = "small" if self.system == SMALL else self.system
        return f"{system} {self.workload} {self.flaw or 'healthy'}"


def guarantees(workload):
    """Return the guarantees that a healthy system has, besides the model's default."""
    if workload.startswith("txn-"):
        return LEVELS
    if workload == "mvcc-kv":
        return "serializable", "strict-serializable"
    if workload in REGISTERS:
        return "linearizable", "sequential", "causal", "mdl"
    return () if workload in WEAK else ("linearizable", "sequential")


def draw_run(random: Random):
    run = random.choices((_small, _etcd, _store), (6, 3, 2))[0](random)
    options = run.options
    options |= {"seed": random.randrange(10**6), "virtual-time": None}
    options["time-limit"] = random.choice((4, 6, 8, 12))
    options["clients"] = random.choice((1, 2, 3, 5, 8, 12))
    options["rate"] = random.choice((15, 30, 30, 60, 100))
    if run.workload.startswith("txn-"):  # a pass needs transactions that overlap
        options |= {"clients": 8, "rate": 200, "time-limit": 4}
    optional = {"fail-fast": None, "verbose": None, "fault-interval": random.choice((1, 2, 3))}
    optional |= {"vary": None, "disk-model": "posix", "max-unavailable": 1000}
    optional[random.choice(("overlap", "no-overlap"))] = None
    if OBJECTS.get(run.workload) not in WITHOUT_KEYS:
        options |= {"keys": random.choice((2, 3, 5, 30))} if random.random() < 0.6 else {}
    if levels := guarantees(run.workload):
        optional["consistency"] = random.choice([each for each in levels if each != "mdl"])
    options |= {name: value for name, value in optional.items() if random.random() < 0.2}
    if run.flaw and run.workload in REGISTERS and random.random() < 0.5:
        options["known-failure"] = "stale read"
    if run.has_stamps and "consistency" not in options and random.random() < 0.2:
        options["trust-stamps"] = None
    return run


def _faults(random, kinds, *sets):
    if random.random() < 0.3:
        return random.choice(("none", *sets))
    return ",".join(random.sample(kinds, random.choice((1, 1, 1, 2, 3))))


def _small(random):
    workload = random.choice(REGISTERS if random.random() < 0.35 else [*OBJECTS])
    flaw = random.choice((None, None, None, None, "drops", "drops", "lags", "forgets", "unsynced"))
    if flaw == "lags" and (OBJECTS[workload] == "Queue" or workload == "unique-ids"):
        flaw = None  # these have no reads
    nodes = random.choice((1, 1, 2, 3))
    kinds = PROCESS_FAULTS + DISK_FAULTS + (LINK_FAULTS if nodes > 2 else ())
    faults = {"forgets": "kill-all", "unsynced": "power-cut-all"}.get(flaw)
    settings = [f"object={OBJECTS[workload]}", f"flaw={flaw or 'none'}"]
    options = {"nodes": nodes, "faults": faults or _faults(random, kinds), "setting": settings}
    return Run(SMALL, workload, flaw, options)


def _etcd(random):
    is_stale = random.random() < 0.5
    workload = random.choice(REGISTERS if random.random() < 0.65 else ETCD_WORKLOADS)
    kinds = PROCESS_FAULTS + LINK_FAULTS + LEADER_FAULTS * 2
    faults = _faults(random, kinds, "partition-leader")
    options = {"nodes": random.choice((3, 3, 3, 5)), "faults": _distinct(faults)}
    system = "etcd:serializable" if is_stale else "etcd"
    return Run(system, workload, "stale" if is_stale else None, options)


def _store(random):
    protocol = random.choice(("multipaxos", "multipaxos", "mdl", "epaxos", "spaxos"))
    kinds = PROCESS_FAULTS + LINK_FAULTS + DISK_FAULTS
    kinds += () if protocol in ("epaxos", "spaxos") else LEADER_FAULTS
    kinds = [kind for kind in kinds if kind != "terminate"]  # its nodes can only be killed
    options = {"nodes": 3, "faults": _faults(random, kinds, "all", "swarm"), "protocol": protocol}
    options["shards"] = random.choice((1, 1, 2))
    options |= {"tls": None} if random.random() < 0.1 else {}
    return Run("gong", "kv", None, options)


def _distinct(faults):
    return ",".join(dict.fromkeys(faults.split(",")))
