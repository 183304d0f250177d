"""`gong.search` and `gong.run` decide the same run when they replace or clear a field of a test."""

import pickle  # noqa: TID251 - a worker receives its job in this form
import sys
from dataclasses import fields, replace

import pytest

import gong
from gong.harness.adapters.settings import Configurable
from gong.harness.loading.jobs import prepare_job
from gong.harness.run.user_tests.references import load_reference
from tests.support.programs import small_store


class Store(Configurable, small_store.System):
    settings = {}  # noqa: RUF012 - as users declare it


class Nudge(gong.Fault):
    name = "nudge"

    async def inject(self, cluster):
        pass


LOAD = gong.Workload(lambda context: gong.Request("get", "k"), model="kv")
VALUES = {
    "nodes": (3, 1),
    "time_limit_s": (30, 40),
    "seed": (1, 2),
    "virtual_time": (False, False),
    "vary": (False, True),
    "clients": (2, 3),
    "keys": (2, 3),
    "rate": (30, 40),
    "fault_interval_s": (2, 3),
    "overlap": (True, False),
    "network": ("proxies", "direct"),
    "disk_model": ("posix", "ext4"),
    "consistency": ("causal", "sequential"),
    "max_unavailable_s": (5, 6),
    "progress_within_s": (5, 6),
    "known_failure": ("a", "b"),
    "expect_losses": (True, False),
    "busy_limit_s": (5, 6),
    "fail_fast": (True, False),
    "start_from": ("nothing", "migrations"),
    "full_length": (True, False),
    "check_time_limit_s": (5, 6),
    "check_memory_limit_mb": (5000, 6000),
    "settings": ({"safe": "on"}, {}),
    "workload": (LOAD, "register"),
    "faults": ([Nudge], ["all"]),
}
"""For each field that suits the system, its value in the test and another one."""
UNSUITABLE = {
    "trust_stamps": True,
    "effect_within_s": 2,
    "isolation": "serializable",
    "hosts": ["no such host"],
    "transport": "env",
    "protocol": "epaxos",
    "shards": 2,
    "coordination": "durable",
    "tls": True,
    "commands": ["main"],
    "start_time": "02:59",
}
TEST = gong.Test(Store, **{name: values[0] for name, values in VALUES.items()})


class Decided(Exception):
    """Ends a call before anything starts."""


@pytest.fixture
def decided(monkeypatch, tmp_path):
    """Return a function that returns the run of a call, or None if the call is refused."""

    def perform(run):
        raise Decided(run)

    def search(self):
        job = pickle.loads(pickle.dumps(self.job))
        perform(prepare_job(job))

    def decide(call, *arguments, **changes):
        try:
            call(*arguments, **changes)
        except gong.InputError:
            return None
        except Decided as end:
            (run,) = end.args
        return run.options, run.plan, [*run.kinds], [each.name for each in run.test.own_faults]

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    monkeypatch.setattr("gong.harness.loading.function.perform", perform)
    monkeypatch.setattr("gong.harness.search.running.Search.run", search)
    monkeypatch.setattr("random.SystemRandom.randrange", lambda self, stop: 7)
    return decide


def test_every_field_has_values():
    assert {each.name for each in fields(gong.Test) if each.init} == {
        "system",
        *VALUES,
        *UNSUITABLE,
    }


@pytest.mark.slow
@pytest.mark.parametrize("is_cleared", [False, True])
@pytest.mark.parametrize("name", VALUES)
def test_a_search_changes_a_field_as_a_run_does(decided, name, is_cleared):
    changes = {name: None if is_cleared else VALUES[name][1]}
    expected = decided(gong.run, TEST, **changes | ({"vary": True} if name == "vary" else {}))
    assert expected is not None
    assert decided(gong.search, TEST, 1, **changes) == expected


@pytest.mark.medium
@pytest.mark.parametrize("name", UNSUITABLE)
def test_a_search_sets_and_clears_a_field_that_is_refused(decided, tmp_path, name):
    assert decided(gong.search, TEST, 1, **{name: UNSUITABLE[name]}) is None
    file = tmp_path / f"with_{name}.py"
    file.write_text(
        f"from dataclasses import replace\nimport {__name__} as base\n"
        f"test = replace(base.TEST, {name}={UNSUITABLE[name]!r})"
    )
    test = load_reference(str(file), gong.Test)
    assert decided(gong.search, test, 1) is None
    options, *rest = decided(gong.search, test, 1, **{name: None})
    usual, *usual_rest = decided(gong.run, TEST)
    assert (options, rest) == (replace(usual, test=f"{file}:test"), usual_rest)


def test_a_search_replaces_the_system_as_a_run_does(decided):
    changes = {"system": "sqlite", "settings": None, "nodes": None}
    expected = decided(gong.run, TEST, **changes)
    assert expected is not None
    assert decided(gong.search, TEST, 1, **changes) == expected
