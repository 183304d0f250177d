"""Let a release write a small sample of each stored format into `stored/VERSION`.

    python -m tests.compatibility.write_samples VERSION ENVIRONMENT [SAMPLE]...

ENVIRONMENT is a virtual environment with that release, redis and pydantic. Never rewrite a released sample.
Those of 0.1.0 are from its first build. Write a format that no release has yet with the VERSION `unreleased`.
"""

import json
import platform
import shutil
import signal
import subprocess
import sys
import time
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

from gong.harness.cluster.network.ports import free_ports
from tests.compatibility.samples import STORED, VALUES, pack
from tests.support.harness.images import write_image
from tests.support.paths import ROOT, TESTS
from tests.support.programs import ledger

PROJECT = Path(__file__).with_name("project")
REPLICA = """
[[replica]]
id = {}
shard = {}
process = {}
peer_address = "127.0.0.1:{}"
client_address = "127.0.0.1:{}"
"""
TRANSACTIONS = {
    "valid-transactions": ([["w", 1, 1]], [["r", 1, 1], ["w", 2, 2]]),
    "write-skew": ([["r", 1, None], ["w", 2, 2]], [["r", 2, None], ["w", 1, 1]]),
    "valid-predicates": ([["insert", 1, 1]], [["rp", ["range", 0, 9], [[1, 1]]]]),
    "phantom": [[["rp", ["range", 0, 9], []], ["insert", key, key]] for key in (1, 2)],
}
STAMPED = (
    {"history": 1, "effect_within_s": 2, "declared_facts": ["stamps", "deadline"]},
    {"process": 0, "f": "put", "value": 1, "call_s": 0, "return_s": 1, "stamp": ["a", 4]},
    {"process": 1, "f": "put", "value": 2, "call_s": 2, "return_s": None},
    {"process": 0, "f": "get", "output": 1, "call_s": 6, "return_s": 7, "stamp": ["a", 4]},
    {"process": 0, "f": "get", "output": 2, "call_s": 8, "return_s": 9, "stamp": ["a", 5]},
)
"""Only the deadline makes the last read a violation."""
ASSERTION = {"assert_type": "always", "message": "sums", "condition": False, "hit": True}
REMEMBER = """
from pathlib import Path
from gong.checker.models import trusted_files
trusted_files.files_of = lambda name: [Path(name)]  # the digest must not depend on this directory
trusted_files.remember("own_model.py")
"""


class Release:
    """Runs the programs of a release in one directory, without the caller's variables."""

    def __init__(self, environment, folder, home):
        self.folder = folder
        self.variables = {"PATH": f"{environment}/bin:/usr/bin:/bin", "HOME": str(home)}

    def start(self, *command):
        return subprocess.Popen(command, cwd=self.folder, env=self.variables)

    def run(self, *command, status=0):
        assert self.start(*command).wait() == status, command

    def gong(self, arguments, status=0):
        self.run("gong", *arguments.split(), status=status)


def cluster(release, protocol, *, has_snapshots=True, has_backup=False):
    replicas = 6 if protocol == "mdl" else 3
    ports = iter(free_ports(2 * replicas + 1, Random()))
    master = f"127.0.0.1:{next(ports)}"
    text = f'cluster = "sample"\ndata_dir = "data"\nprotocol = "{protocol}"\n'
    text += f'[master]\naddress = "{master}"\n'
    if has_snapshots:
        text += "[snapshots]\nslots = 5\nslots_kept = 1\n"
    for index in range(replicas):
        text += REPLICA.format(index + 1, index // 3, index % 3 + 1, next(ports), next(ports))
    (release.folder / "cluster.toml").write_text(text)
    with ExitStack() as stack:
        for role in ("master", "node --id=1", "node --id=2", "node --id=3"):
            server = release.start("gong", *role.split(), "--config=cluster.toml")
            stack.callback(stack.enter_context(server).terminate)
        for key, value in VALUES.items():
            release.run("gong", "kv", "--timeout=60", f"--master={master}", "put", key, value)
        if has_backup:
            release.gong(f"admin backup backup.gong --master={master}")


def run(release):
    release.gong(
        "run --nodes=3 --clients=2 --keys=2 --rate=15 --time-limit=8 --seed=1 --faults=kill-leader"
    )
    shutil.copy(release.folder / "runs/latest/history.jsonl", release.folder / "valid.jsonl")
    shutil.copy(
        TESTS / "data/histories/bad/kv-lost-append.jsonl",
        release.folder / "lost.jsonl",
    )
    for name, status in (("valid", 0), ("lost", 1)):
        release.gong(f"check {name}.jsonl --model=kv --certificate={name}.certificate", status)


def observations(release, load="--rate=15 --time-limit=8 --faults=kill-leader"):
    release.gong(f"run --nodes=3 --clients=4 --keys=2 --seed=1 --virtual-time {load}")
    release.gong("judge runs/latest")
    shutil.rmtree(release.folder / "runs/latest/virtual-time")


def suspended(release):
    """Stop gong for a second while the leader is down, so that the failover includes a gap."""
    options = "--nodes=3 --clients=2 --keys=2 --rate=15 --time-limit=8 --seed=1"
    with release.start("gong", "run", "--faults=kill-leader", *options.split()) as gong:
        histories = partial(release.folder.glob, "runs/kv-*/history.jsonl")
        while not any('"f":"kill"' in each.read_text() for each in histories()):
            assert gong.poll() is None
            time.sleep(0.01)
        gong.send_signal(signal.SIGSTOP)
        time.sleep(1)
        gong.send_signal(signal.SIGCONT)
    assert gong.returncode == 0


def transactions(release):
    for name, values in TRANSACTIONS.items():
        events = [
            json.dumps({"type": kind, "process": process, "f": "txn", "value": value}) + "\n"
            for kind in ("invoke", "ok")
            for process, value in enumerate(values)
        ]
        (release.folder / f"{name}.jsonl").write_text("".join(events))
        options = f"--model=txn-rw-register --certificate={name}.certificate"
        release.gong(f"check {name}.jsonl {options}", 0 if name.startswith("valid") else 1)
    release.gong("convert phantom.jsonl phantom.cbor")


def facts(release):
    for name, records, status in (("valid-facts", STAMPED[:-1], 0), ("late", STAMPED, 1)):
        lines = (json.dumps(one if "history" in one else one | {"key": "x"}) for one in records)
        (release.folder / "source.jsonl").write_text("".join(f"{line}\n" for line in lines))
        release.gong(f"convert source.jsonl {name}.jsonl")
        release.gong(f"check {name}.jsonl --model=kv --certificate={name}.certificate", status)
    (release.folder / "source.jsonl").unlink()
    for suffix in ("operations.jsonl", "edn", "cbor"):
        release.gong(f"convert late.jsonl late.{suffix}")


def suite(release):
    shutil.copy(PROJECT / "own_model.py", release.folder)
    release.gong("suite own_model.py --seed=1 --jobs=1")


def search(release):
    shutil.copy(PROJECT / "orders.py", release.folder)
    shutil.copy(ledger.__file__, release.folder)
    release.gong("search orders.py --time=300 --no-vary --seed=1 --jobs=1 --failures=failures", 1)


def shrunk(release):
    search(release)
    release.gong("shrink runs/latest --jobs=1", 1)
    release.gong("explain runs/latest --jobs=1 --branches=2 --resolution=2", 1)


def containers(release):
    def report(**message):
        return f"#!/bin/sh\necho '{json.dumps(message)}' > $ANTITHESIS_OUTPUT_DIR/sdk.jsonl\n"

    files = {
        "/usr/bin/ready": report(antithesis_setup={"status": "complete"}) + "exec sleep 9999",
        "/opt/antithesis/test/v1/main/singleton_driver_a": report(
            antithesis_assert=ASSERTION | {"must_hit": True}
        ),
    }
    image = write_image(release.folder / "images", "app", programs=("sh", "sleep"), files=files)
    (release.folder / "image-id").write_text(image)
    (release.folder / "compose.yaml").write_text("services: {app: {image: app, command: ready}}")
    release.gong("run compose.yaml --images=images --faults=none --time-limit=2 --seed=1", 1)


def client_protocol(release):
    release.run("python", shutil.copy(PROJECT / "program_client.py", release.folder))


def replicated_object(release):
    [port] = free_ports(1, Random())
    release.run("python", str(PROJECT / "replicated_object.py"), f"127.0.0.1:{port}")


def recorded_calls(release):
    release.run("python", shutil.copy(PROJECT / "recorded_calls.py", release.folder))


def frozen_calls(release):
    release.run("python", shutil.copy(PROJECT / "frozen_calls.py", release.folder))


def entries(release):
    """Sixteen puts overlap, which is too many for a search of the whole object."""
    shutil.copy(PROJECT / "separate_entries.py", release.folder)
    rows = [
        {"process": n, "f": "put", "value": [f"k{n}", n], "call": n, "return": 16 + n}
        for n in range(16)
    ]
    rows.append({"process": 0, "f": "count", "output": 16, "call": 32, "return": 33})
    rows.append({"process": 0, "f": "get", "value": "k3", "output": 4, "call": 34, "return": 35})
    (release.folder / "entries.jsonl").write_text("".join(f"{json.dumps(row)}\n" for row in rows))
    options = "--model=separate_entries.py:Store --certificate=entries.proof"
    release.gong(f"check entries.jsonl {options}", 1)


def local_proofs(release):
    """In each history, the last read is stale."""
    shutil.copy(PROJECT / "local_proofs.py", release.folder)
    puts = [{"f": "put", "value": [n, 1]} for n in range(60)]
    lost = [{"f": "put", "value": [n, -1], "return": None} for n in range(16)]
    get = {"f": "get", "value": 59}
    numbered = [{"f": "put", "value": [n, n], "output": n + 1} for n in range(20)]
    histories = {
        "Store": [*puts, get | {"output": None}],
        "Total": [*puts, get | {"output": 60}, puts[0], get | {"output": 60}],
        "Revisions": [*numbered, *lost, {"f": "get", "value": 19, "output": [20, None]}],
        "Falling": [*puts, get | {"output": 60}, get | {"output": 59}],
        "StoreStep": [*puts, get | {"output": None}],
    }
    for name, calls in histories.items():
        rows = ({"process": n, "call": 2 * n, "return": 2 * n + 1} | c for n, c in enumerate(calls))
        (release.folder / f"{name}.jsonl").write_text("".join(f"{json.dumps(r)}\n" for r in rows))
        options = f"--model=local_proofs.py:{name} --certificate={name}.proof"
        release.gong(f"check {name}.jsonl {options}", 1)


def shards(release):
    release.gong("run --system=redis-cluster --faults=none --rate=40 --time-limit=2 --seed=1")
    shutil.copy(release.folder / "runs/latest/history.jsonl", release.folder / "shards.jsonl")
    shutil.rmtree(release.folder / "runs")


def object_backups(release):
    replicated_object(release)
    release.gong("admin rescue rescued.gong --directory=object --id=1")
    [port] = free_ports(1, Random())
    release.run("python", str(PROJECT / "object_backup.py"), f"127.0.0.1:{port}")
    shutil.rmtree(release.folder / "object")


def object_members(release):
    addresses = [f"127.0.0.1:{port}" for port in free_ports(2, Random())]
    release.run("python", str(PROJECT / "object_members.py"), *addresses)
    release.gong("admin rescue members-rescued.gong --directory=members --id=1")
    shutil.rmtree(release.folder / "members")


def object_releases(release):
    [port] = free_ports(1, Random())
    release.run("python", str(PROJECT / "object_releases.py"), f"127.0.0.1:{port}")
    release.gong("admin rescue unnumbered.gong --directory=unnumbered --id=1")


def object_excusing(release):
    addresses = [f"127.0.0.1:{port}" for port in free_ports(3, Random())]
    release.run("python", str(PROJECT / "object_excusing.py"), *addresses)


def object_locks(release):
    [port] = free_ports(1, Random())
    release.run("python", str(PROJECT / "object_locks.py"), f"127.0.0.1:{port}")


def object_rounding(release):
    for loop in ("trio", "blocking"):
        [port] = free_ports(1, Random())
        release.run("python", str(PROJECT / "object_rounding.py"), f"127.0.0.1:{port}", loop)


def remembered_model(release):
    shutil.copy(PROJECT / "own_model.py", release.folder)
    release.variables["XDG_STATE_HOME"] = str(release.folder)
    release.run("python", "-c", REMEMBER)


SAMPLES = {
    **{
        f"cluster_{name}": partial(cluster, protocol=name)
        for name in ("multipaxos", "mdl", "epaxos", "spaxos")
    },
    "recorded_calls": recorded_calls,
    "frozen_calls": frozen_calls,
    "entries": entries,
    "local_proofs": local_proofs,
    "observations": observations,
    "suspended": suspended,
    "storm": partial(observations, load="--rate=10 --time-limit=15 --faults=storm"),
    "timetable": partial(
        observations, load="--rate=15 --time-limit=6 --faults=kill-leader --fault-interval=3"
    ),
    "cluster_backup": partial(cluster, protocol="multipaxos", has_snapshots=False, has_backup=True),
    **{each.__name__: each for each in (run, transactions, suite, search, shrunk, containers)},
    **{
        each.__name__: each
        for each in (client_protocol, remembered_model, facts, shards, replicated_object)
    },
    "object_backups": object_backups,
    "object_members": object_members,
    "object_releases": object_releases,
    "object_excusing": object_excusing,
    "object_locks": object_locks,
    "object_rounding": object_rounding,
}


def main(version, environment, *names):
    environment = Path(environment).resolve()
    asked = environment / "bin/python", "-c", "import sys; print(sys.base_prefix)"
    python = Path(subprocess.check_output(asked, text=True).strip())
    for name in names or SAMPLES:
        with (
            TemporaryDirectory(dir="/tmp", prefix="sample-") as folder,
            TemporaryDirectory() as home,
        ):
            SAMPLES[name](Release(environment, Path(folder), home))
            placeholders = {
                str(environment): "/ENVIRONMENT",
                str(ROOT): "/REPOSITORY",
                **{f"{prefix}/": "/PYTHON/" for prefix in (python, python.resolve())},
                home: "/HOME",
                platform.platform(): "Linux",
            }
            pack(Path(folder), STORED / version / f"{name}.tar.xz", placeholders)


if __name__ == "__main__":
    main(*sys.argv[1:])
