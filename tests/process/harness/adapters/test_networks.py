"""Every built-in adapter runs on every kind of network, with an output directory whose name needs quoting."""

import json
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import pytest

from gong.harness.adapters.catalogue import SYSTEMS
from gong.harness.cluster.network.namespaces import why_not
from tests.support.harness.real_systems import judge

pytestmark = pytest.mark.process

AWKWARD: Final = 'it\'s a "run" #1 $HOME \\n'
BYPASS_PROXIES: Final = ("etcd", "redis-cluster", "redis-sentinel")
"""Only their clients use the proxies, so a fault between servers must leave the run undecided."""

LEFT_OUT: Final = ("mariadb", "sqlite", "redis")
"""The first two have no registers, and the last is a single node without links to slow down."""


@pytest.fixture
def out() -> Iterator[Path]:
    """PostgreSQL does not run as root, and other users cannot enter the directories of pytest."""
    with TemporaryDirectory() as folder:
        Path(folder).chmod(0o755)
        yield Path(folder, AWKWARD)


@pytest.mark.parametrize("network", ["proxies", "namespaces"])
@pytest.mark.parametrize("system", [name for name in SYSTEMS if name not in LEFT_OUT])
async def test_an_adapter_serves_while_its_links_are_slow(
    system: str, network: str, out: Path
) -> None:
    """The tests of each system cover the third kind, a direct network."""
    if network == "namespaces" and (problem := why_not()):
        pytest.skip(problem)
    faults = ("--nemesis", "slow", "--nemesis-interval", 1, "--time-limit", 2)
    # Not `kv`: a run is undecided unless a cas succeeds, which may take longer than this one lasts.
    load = ("--workload", "register", "--clients", 3)
    done = await judge(system, "--network", network, *faults, *load, "--json", out=out)
    assert done.out, done.err
    result = json.loads(done.out)
    if network == "proxies" and system in BYPASS_PROXIES:
        assert (done.code, result["bites"]) == (2, {"slow": 0}), done.out
    else:  # NATS and ZooKeeper may serve stale reads
        assert result["verdict"] in ("linearizable", "not-linearizable"), done.out
    assert list(result["faults"]) == ["slow"]
    assert result["ok"] > 0
    assert [path.name for path in out.parent.iterdir()] == [AWKWARD], "a server misread the path"
