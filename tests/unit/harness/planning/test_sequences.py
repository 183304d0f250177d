"""The runs of a search that need an order of faults or a time of day."""

from datetime import UTC, date, datetime
from itertools import groupby
from random import Random

import pytest

import gong
from gong.harness.errors import InputError
from gong.harness.faults.execution.full_minutes import wait_for_full_minute_s
from gong.harness.faults.kinds import KINDS
from gong.harness.loading.jobs import prepare
from gong.harness.run.job import Job
from gong.harness.search.planning import try_out
from gong.harness.virtual import supervisor
from tests.support.harness.planned_searches import planned_search, run_of
from tests.support.harness.varied_systems import Server, capable_machine  # noqa: F401 - a fixture

STACK = gong.Stack(api=gong.Service("serve {port}"), client=gong.StackClient)
LOAD = gong.Workload(lambda _: gong.Request("order"), invariants=lambda _: True)


@pytest.fixture
def drawn(monkeypatch):
    """Return a function that prepares the run of a recipe, or returns None if it does not suit."""

    def draw(recipe, seed=0, test=None, **given):
        return run_of(recipe, monkeypatch, test or gong.Test(Server), seed=seed, **given)

    return draw


ERRORS = {"disk-write-error", "disk-sync-error", "disk-read-error"}


@pytest.mark.medium
@pytest.mark.parametrize("recipe", ["sole witness", "housekeeping"])
@pytest.mark.parametrize(
    ("nemesis", "faults"),
    [
        ("all", {"kill", "power-cut", "torn-write", "disk-full", *ERRORS}),
        ("all,-power-cut", {"kill", "disk-full", *ERRORS}),
        ("all,-crash-points,-disk-full", ERRORS),
        ("all,-disk-error,-torn-write", {"kill", "power-cut", "disk-full"}),
        ("disk-read-error,pause", {"disk-read-error"}),
        ("crash-points,-power-cut", {"kill"}),
        ("all,-kill", None),
        ("all,-crash-points,-disk-full,-disk-error", None),
        ("kill,partition", None),
    ],
)
def test_a_storage_drill_has_only_the_faults_that_the_test_allows(drawn, recipe, nemesis, faults):
    run, drill = drawn(recipe, faults=nemesis), recipe.replace(" ", "-")
    assert (run and {*run.kinds[drill].faults()}) == faults
    if run:
        assert [each.kind for each in run.plan] == [drill] * run.options.trials
        assert ("partition" in run.kinds[drill].left_out) == ("all" not in nemesis)


def test_a_storage_drill_keeps_the_options_that_the_test_has_given(drawn):
    options = drawn("housekeeping", nodes=5, keys=30, time_limit_s=20.0).options
    assert (options.nodes, options.time_limit_s) == (5, 20)
    assert options.keys + options.write_once_keys == 30


def test_a_drill_refuses_maintenance_that_the_adapter_lacks():
    class Mistaken(Server):
        varied_maintenance = ("compact",)

    with pytest.raises(InputError, match="varied_maintenance"):
        prepare({"faults": "sole-witness"}, test=gong.Test(Mistaken))


def test_each_further_run_for_housekeeping_writes_more_and_waits_longer(drawn):
    first = drawn("housekeeping").options
    later = drawn("housekeeping", already_tried=("focus: housekeeping",) * 3).options
    assert later.drill_writes > 3 * first.drill_writes
    assert later.time_limit_s > first.time_limit_s


@pytest.mark.parametrize("seed", range(3))
def test_a_node_that_has_just_returned_is_favoured_while_another_is_still_behind(drawn, seed):
    plan = drawn("staggered outages", seed, nodes=5).plan
    assert len(plan) >= 6
    for first, second, star in zip(plan[::3], plan[1::3], plan[2::3], strict=True):
        favoured, other = (first, second) if star.target == first.target else (second, first)
        assert (star.kind, star.target) == ("partition-star", favoured.target)
        assert other.target != favoured.target
        assert first.start_s < second.start_s < favoured.end_s < star.start_s < other.end_s


def test_staggered_outages_need_five_nodes_and_respect_exclusions(drawn):
    assert drawn("staggered outages") is None
    run = drawn("staggered outages", nodes=5, faults="all,-partition")
    assert [name for name, _ in groupby(f.kind for f in run.plan[:3])] == ["kill", "kill-leader"]


@pytest.mark.parametrize("test", [gong.Test(STACK, LOAD), None])
def test_some_runs_cross_midnight_but_keep_a_given_start_time(drawn, test):
    for seed in range(4):
        options = drawn("midnight", seed, test).options
        hours, minutes, seconds = map(int, options.start_time.split(":"))
        assert 0 < 86_400 - (hours * 3600 + minutes * 60 + seconds) < options.time_limit_s - 10
    assert drawn("midnight", 0, test, start_time="02:59").options.start_time == "02:59"
    assert drawn("midnight", 0, test, virtual_time=False) is None


@pytest.mark.slow
def test_a_search_of_a_stack_crosses_midnight_with_and_without_faults():
    fault_counts = []
    for run in planned_search(gong.Test(STACK, LOAD), 24).runs:
        assert run.options.start_from == ("nothing" if run.options.start_time else "migrations")
        if run.options.start_time:
            fault_counts.append(len(run.plan))
    assert min(fault_counts) == 0 < max(fault_counts)


def test_a_search_with_a_start_time_is_in_virtual_time():
    trial = try_out(Job(options={"start_time": "02:59"}), {}, gong.Test(STACK, LOAD))
    assert trial.is_virtual
    assert not trial.may_use_real_time


def test_a_search_is_in_real_time_if_only_the_adapter_asks_for_that():
    class Real(Server):
        recommended = {"virtual_time": False}  # noqa: RUF012

    trial = try_out(Job(options={}), {}, gong.Test(Real))
    assert not trial.is_virtual
    assert "the adapter recommends" in trial.why_real_time
    assert try_out(Job(options={"virtual_time": True}), {}, gong.Test(Real)).is_virtual
    assert try_out(Job(options={}), {}, gong.Test(Server)).is_virtual


def test_a_fault_waits_for_the_next_full_minute_unless_that_is_near():
    def waits_s(kind, second):
        return [wait_for_full_minute_s(6000 + second, KINDS[kind], Random(n)) for n in range(20)]

    assert {*waits_s("pause", -1), *waits_s("kill", 4)} == {0}
    assert all(27 <= each < 30 for each in waits_s("pause", 30))
    assert all(30 < each <= 31 for each in waits_s("kill", 30))


@pytest.mark.parametrize(
    ("now", "start_time", "day"),
    [("12:00", None, 2), ("00:00", None, 2), ("12:00", "23:59:30", 1), ("23:59:45", "23:59:30", 2)],
)
def test_a_run_never_starts_in_the_past_nor_more_than_a_day_ahead(
    monkeypatch, now, start_time, day
):
    class Fixed(datetime):
        @classmethod
        def now(cls, zone):
            return datetime.fromisoformat(f"2030-05-01T{now}").replace(tzinfo=UTC).astimezone(zone)

    monkeypatch.setattr(supervisor, "datetime", Fixed)
    assert supervisor.next_date(start_time) == date(2030, 5, day)


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ({"start_time": "24:00", "virtual_time": True}, "time of day"),
        ({"start_time": "02:59"}, "virtual"),
    ],
)
def test_an_unusable_start_time_is_refused(given, message):
    with pytest.raises(InputError, match=message):
        prepare(given, test=gong.Test(Server))
