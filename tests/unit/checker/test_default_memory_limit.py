"""Every check has a memory limit, which follows the container's and is shared by parallel jobs."""

from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from math import inf

import pytest

import gong
from gong.checker import budget, cut_down, with_weaker_orders
from gong.checker.budget import default_memory_limit_mb, sharing_memory
from gong.checker.formal import case_of
from gong.checker.limits import current_meter
from gong.history.memory import cgroup_limits_mb
from tests.support.strategies import timeline

STALE = timeline(("write", 1, None, 0, 1), ("write", 2, None, 2, 3), ("read", None, 1, 4, 5))


@pytest.fixture(autouse=True)
def machine(monkeypatch):
    monkeypatch.delenv("PYTEST_XDIST_WORKER_COUNT", raising=False)
    monkeypatch.setattr(budget, "usable_mb", lambda: 800_000)


class Observing(gong.Model):
    name = "observing"

    def __init__(self):
        self.limits = set()

    def step(self, state, action):
        self.limits.add(current_meter().budget.memory_limit_mb)
        if action.f == "write":
            return action.value
        return state if action.output == state else gong.ILLEGAL


@pytest.mark.medium
@pytest.mark.parametrize("consistency", ["linearizable", "sequential", "mdl"])
@pytest.mark.parametrize(
    ("given", "expected"),
    [
        (None, 600_000),
        (gong.Budget(time_limit_s=60), 600_000),
        (gong.Budget(memory_limit_mb=500_000), 500_000),
        (gong.Budget(memory_limit_mb=inf), inf),
    ],
)
def test_every_call_of_the_model_is_under_the_limit(consistency, given, expected):
    model = Observing()
    verdict = gong.check(STALE, model, budget=given, consistency=consistency, shrink=False)
    if consistency == "linearizable":
        cut_down(STALE, verdict, model, budget=given)
        with_weaker_orders(STALE, verdict, model, budget=given)
    assert model.limits == {expected}


def test_jobs_and_the_workers_of_pytest_share_the_memory(monkeypatch):
    with sharing_memory(4):
        assert default_memory_limit_mb() == 150_000
        monkeypatch.setenv("PYTEST_XDIST_WORKER_COUNT", "3")
        assert default_memory_limit_mb() == 50_000
    assert default_memory_limit_mb() == 200_000


@pytest.mark.parametrize(
    ("pool", "limit"), [(ProcessPoolExecutor, 200_000), (ThreadPoolExecutor, 600_000)]
)
def test_the_processes_of_an_executor_share_the_memory(pool, limit):
    with pool(3) as executor:
        assert case_of(STALE, Observing(), executor=executor).meter.budget.memory_limit_mb == limit


def test_a_process_that_exceeds_its_share_can_still_check():
    with sharing_memory(100_000):
        assert default_memory_limit_mb() == pytest.approx(budget.resident_mb() + 200, abs=5)
        assert isinstance(gong.check(STALE, Observing()), gong.NotLinearizable)


@pytest.mark.parametrize(
    ("groups", "files", "limits"),
    [
        ("0::/a/b", {"a/b/memory.max": "max", "a/memory.max": 2**30}, [1024]),
        ("0::/a", {"a/memory.max": 2**30, "a/memory.high": 2**29}, [1024, 512]),
        ("0::/", {"memory.max": 2**28}, [256]),
        ("5:cpu:/x\n4:memory:/a\n0::/", {"memory/a/memory.limit_in_bytes": 2**30}, [1024]),
        ("4:memory:/docker/1f", {"memory/memory.limit_in_bytes": 2**29}, [512]),
        ("0::/a", {"b/memory.max": 2**30}, []),
    ],
)
def test_the_limits_of_both_versions_of_cgroups_are_found(tmp_path, groups, files, limits):
    contents = {f"sys/fs/cgroup/{name}": text for name, text in files.items()}
    for name, text in (contents | {"proc/self/cgroup": groups}).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(f"{text}\n")
    assert list(cgroup_limits_mb(tmp_path)) == limits
