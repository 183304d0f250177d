"""A module that has moved still imports under its old path."""

import subprocess
import sys

import pytest

PROGRAM = """
import sys
from importlib import import_module

import gong
from gong.moved_modules import MOVED

assert MOVED
for old, new in MOVED.items():
    module = import_module(f"{sys.argv[1]}{old}")
    if any(other.startswith(f"{old}.") for other in MOVED):  # it was a package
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

assert open_cluster is gong.harness.own_store.cluster.open_cluster
assert KillLeader is gong.old_nemeses.KillLeader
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


def test_a_module_that_never_existed_is_not_found():
    with pytest.raises(ModuleNotFoundError, match=r"gong\.history\.nothing"):
        __import__("gong.history.nothing")
