"""A module that has moved still imports under its old path."""

import subprocess
import sys

import pytest

PROGRAM = """
import sys
from importlib import import_module

import gong
from gong._compat.moved_modules import MOVED

assert MOVED
for old, new in MOVED.items():
    module = import_module(f"{sys.argv[1]}{old}")
    if any(other.startswith(f"{old}.") for other in MOVED) or hasattr(module, "__path__"):
        assert set(dir(import_module(f"gong.{new}"))) <= set(dir(module)), old
        continue
    assert module is sys.modules[f"gong.{new}"], old
    assert module.__spec__.name == f"gong.{new}", old

from gong.checker.evidence import verify
from gong.history.file import FORMAT
from gong.harness.cluster import open_cluster
from gong.harness.nemesis import *
from gong.harness.nemesis.interface import Crowd
from gong.harness.tested import Opener, Surroundings, Tested
from gong.harness.network import partitions
from gong.harness.systems import System, etcd
from gong.harness.mutants import reads
from gong.harness.own_store.admin.discovery import Contact
from gong.harness.simulation.cores.finale import __name__ as finale
from gong.harness.simulation.worlds.world import World

assert reads is sys.modules["gong.harness.store.mutants.reads"]
assert Contact is gong.clients.admin.discovery.Contact
assert finale == "gong.harness.store.simulation.cores.liveness"
assert World is gong.harness.store.simulation.worlds.world.World
if not sys.argv[1]:
    from harness.store import RunDirectory
assert open_cluster is gong.harness.store.cluster.open_cluster
assert KillLeader is gong._compat.old_nemeses.KillLeader
assert Toll is FaultStats
assert partitions is sys.modules["gong.harness.cluster.network.partitions"]
assert issubclass(etcd.System, System)
assert FORMAT == "gong"
assert verify is gong.checker.verifier.verify
assert gong.history.kept.Instance is gong.history.Instance
"""


@pytest.mark.slow
@pytest.mark.parametrize("prefix", ["gong.", ""], ids=["with gong", "before the package gong"])
def test_an_old_path_gives_the_same_module_as_the_new_one(prefix):
    subprocess.run([sys.executable, "-P", "-W", "ignore", "-c", PROGRAM, prefix], check=True)


@pytest.mark.parametrize("name", ["gong.history.nothing", "gong.harness.own_store.nothing"])
def test_a_module_that_never_existed_is_not_found(name):
    with pytest.raises(ModuleNotFoundError, match=name):
        __import__(name)
