"""Options constrain a search, and never shrink it in silence. The tests are generated, and only planned."""

from dataclasses import dataclass, replace

import pytest
from hypothesis import HealthCheck, given, settings, strategies as st

import gong
from gong.harness.faults.kinds import KINDS
from gong.harness.faults.selection import is_left_out
from gong.harness.loading.from_options import load_system
from gong.harness.planning.constraints import possible_recipes
from gong.harness.planning.groups import hits_elections
from gong.harness.planning.memory import by_subject
from gong.harness.run.job import Job
from gong.harness.search.planning import try_out
from tests.support.harness.planned_searches import kinds_in_time, planned_search, recipe
from tests.support.harness.varied_systems import (
    STACK,
    Cluster,
    Declaring,
    Harmless,
    Leaderless,
    Single,
    capable_machine,
)

__all__ = ["capable_machine"]  # an automatic fixture

pytestmark = pytest.mark.slow

OF_A_NODE = ("kill", "pause", "power-cut", "crash-points", "disk-error", "stall-threads")
OF_A_CLUSTER = (
    *OF_A_NODE,
    *("partition", "kill-all", "slow", "break", "kill-new-leaders", "partition-new-leaders"),
    *("thin-quorums", "sole-witness", "housekeeping", "kill-for-minutes", "partition-one"),
    "catching-up",
)
FAULTS = {
    Cluster: (*OF_A_CLUSTER, "kill-leader", "pause-leader", "membership"),
    Declaring: OF_A_CLUSTER,
    Leaderless: OF_A_CLUSTER,
    Single: (*OF_A_NODE, "sole-witness"),
    None: ("kill", "kill-leader", "partition", "thin-quorums", "pause", "lag"),
    "stack": ("kill", "kill:db", "pause:api", "break", "calls", "terminate", "kill-for-minutes"),
}
FIXED = {
    "time_limit_s": st.sampled_from([5.0, 20.0, 90.0]),
    "rate": st.sampled_from([3.0, 50.0]),
    "clients": st.just(7),
    "fault_interval_s": st.just(2.0),
    "max_unavailable_s": st.just(9.0),
    "virtual_time": st.just(False),
}
FEW = settings(max_examples=25, deadline=None, suppress_health_check=list(HealthCheck))


@dataclass(frozen=True)
class Case:
    system: object
    named: tuple
    left_out: tuple
    has_all: bool
    fixed: dict
    seed: int
    jobs: int

    def test(self):
        faults = ["all", *(f"-{name}" for name in self.left_out)] if self.has_all else []
        system = STACK if self.system == "stack" else self.system
        named = [Harmless() if name == "harmless" else name for name in self.named]
        return gong.Test(*[system] if system else [], faults=[*faults, *named])

    def options(self):
        return {"vary": True, "virtual_time": True, **self.fixed}

    def search(self, count):
        more = {"first_seed": self.seed, "jobs": self.jobs}
        return planned_search(self.test(), count, **more, **self.fixed)

    def possible(self):
        system, options = load_system(self.options(), self.test())
        return set(possible_recipes(options, system))

    def ruled_out(self):
        return try_out(Job(options=self.options()), {}, self.test()).ruled_out


@st.composite
def cases(draw, has_all=None):
    system, fixed = (
        draw(st.sampled_from([*FAULTS])),
        draw(st.fixed_dictionaries({}, optional=FIXED)),
    )
    has_all = draw(st.booleans()) if has_all is None else has_all
    names = draw(st.permutations([*FAULTS[system], "harmless"]))
    if "virtual_time" in fixed:
        names = [name for name in names if name not in {"stall-threads", "kill-for-minutes"}]
    count = draw(st.integers(0, 2) if has_all else st.integers(1, 8))
    left_out = [name for name in names[count:][: draw(st.integers(0, 3))] if name != "harmless"]
    seed, jobs = draw(st.integers(0, 999)), draw(st.sampled_from([1, 1, 3]))
    return Case(
        system, tuple(names[:count]), tuple(left_out if has_all else ()), has_all, fixed, seed, jobs
    )


@FEW
@given(cases(has_all=True))
def test_an_added_fault_removes_no_recipe(case):
    added = replace(case, named=tuple(dict.fromkeys((*case.named, "harmless"))))
    assert replace(case, named=()).possible() <= added.possible()


@FEW
@given(cases())
def test_each_recipe_is_possible_or_reported_with_a_given_flag(case):
    free = replace(case, named=(), left_out=(), has_all=True, fixed={})
    ruled_out, possible = case.ruled_out(), case.possible()
    assert free.possible() - possible == ruled_out.keys()
    words = {"fault_interval_s": "fault-interval", "virtual_time": "no-virtual-time"}
    flags = {f"--{words.get(n, n.removesuffix('_s').replace('_', '-'))}" for n in case.fixed}
    assert {flag for each in ruled_out.values() for flag in each.split(", ")} <= {
        *flags,
        "--faults",
    }


@FEW
@given(cases())
def test_a_search_obeys_its_options_and_soon_injects_each_named_fault(case):
    runs, tally = case.search(14)
    possible, exclusions = case.possible(), [f"-{name}" for name in case.left_out]
    for run in runs:
        assert recipe(run) in possible
        assert {name: getattr(run.options, name) for name in case.fixed} == case.fixed
        unnamed = [kind for name, kind in run.kinds.items() if name not in case.named]
        assert not [kind.name for kind in unnamed if is_left_out(kind, exclusions)]
        if run.plan:  # the faults enforce what the run still knows
            assert {*exclusions} <= {*run.options.exclusions}
        if not case.has_all:
            others = {kind.name for kind in unnamed if kind.variant_of not in case.named}
            assert others <= {"sole-witness", "housekeeping"}
    assert {*case.named} <= {fault.kind for run in runs for fault in run.plan}
    assert tally.named.had_their_runs
    assert tally.result(None).outcome == "passed"


@FEW
@given(cases())
def test_a_round_ends_and_has_a_run_of_each_recipe_that_the_options_allow(case):
    more = {"first_seed": case.seed, "jobs": case.jobs, "rounds": 1}
    runs, tally = planned_search(case.test(), 500, **more, **case.fixed)
    result = tally.result(None)
    assert (result.outcome, result.search.rounds, result.search.owed) == ("passed", 1, [])
    assert {*map(recipe, runs)} == case.possible()
    assert not [each for each in result.search.unmet if "needs virtual time" in each.reason]


@pytest.mark.parametrize("seed", [0, 100, 200])
@pytest.mark.parametrize("system", [Cluster, Leaderless, Single, gong.Test()])
def test_a_round_plans_every_plain_kind(system, seed):
    runs, _ = planned_search(system, 500, rounds=1, first_seed=seed)
    mix = {name for run in runs for name in by_subject(dict(run.options.choices))["fault"]}
    plain = {name for name in mix if not hits_elections(KINDS[name])}
    assert plain <= {name for run in runs for name in kinds_in_time(run)}


@pytest.mark.parametrize("jobs", [1, 2, 8])
@pytest.mark.parametrize("seed", [0, 100, 200])
def test_a_search_tests_the_leader_before_it_repeats_a_run(seed, jobs):
    runs, _ = planned_search(Cluster, 9, first_seed=seed, jobs=jobs)
    runs = [run for run in runs if recipe(run) != "storm"][:7]
    assert len({(recipe(run), *run.kinds) for run in runs}) == len(runs)
    assert {name for run in runs for name in kinds_in_time(run)} >= {
        *("kill-leader", "pause-leader", "partition-leader"),
        *("kill-new-leaders", "partition-new-leaders", "kill-all", "membership"),
    }
    assert "elections" in map(recipe, runs)
