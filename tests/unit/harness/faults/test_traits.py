"""A user's fault can do and declare whatever a built-in one can, and all of that is documented."""

import ast
import inspect
import re
import runpy
from random import Random
from typing import get_args
from unittest.mock import MagicMock

import pytest
from msgspec.structs import replace

import gong
from gong.harness.faults import KINDS, Ability, ClusterControl, Need, Placement, Role
from gong.harness.faults.interface import FaultStats, Target
from gong.harness.faults.moments.events import Events
from gong.harness.faults.plan import ACTIONS as CALL_ACTIONS, PlannedFault
from gong.harness.faults.record import _RECORDED
from gong.harness.faults.selection import requested
from gong.harness.faults.traits import Family, Traits
from gong.harness.planning.episodes.plans import Settings
from gong.harness.planning.episodes.replicas import make_plan
from gong.harness.timeline.declared import FAMILIES, declared_by, is_crash, is_pause
from gong.harness.timeline.faults import faults_of
from gong.harness.timeline.foreign_faults import read_faults
from gong.history import Recorder, load
from tests.support.harness.fault_schedule import Cluster, Run, fault
from tests.support.pages import read
from tests.support.paths import ROOT

pytestmark = pytest.mark.medium

PAGE = read("faults/custom-faults.md") + read("faults/fault-reference.md")
DOCUMENTED = {word for code in re.findall(r"`(.+?)`", PAGE) for word in re.findall(r"\w+", code)}
with_docstrings = runpy.run_path(str(ROOT / "docs/tools/source_tables.py"))["_members"]
for owner in (gong.Fault, ClusterControl, Events, FaultStats, PlannedFault, Placement, Role, Need):
    DOCUMENTED |= set(with_docstrings(owner))
OF_FAULTS = {inspect.getmodule(kind) for kind in KINDS.values()}
TRAITS = [name for name in Traits.__annotations__ if name != "name"]

MAY_NAME_FAULTS = (
    "faults/kinds.py",  # the registry
    "faults/actions/calls.py",  # these two define the actions of strategies
    "faults/actions/crashes.py",
    "faults/drills/",  # a drill has the effects of other faults, unless the test leaves them out
    "faults/coverage/crashes.py",  # these two have the table of faults and crash points
    "faults/coverage/housekeeping.py",
    "faults/exclusions.py",  # these two know which kinds contain others
    "faults/selection.py",
    "planning/groups.py",  # it ranks the faults for a short search
    "planning/recipes/",
    "search/rounds/servers.py",  # it lists how many faults a round owes to each of those recipes
    "faults/strategies/old_plans.py",  # it converts stored plans
    "report/declared.py",  # it interprets histories that have only names
    "testing/manual_faults.py",  # its methods are recorded as the faults that they resemble
)
OBEY_DECLARATIONS = {"Declared", "declared_by", "is_crash", "is_pause"}
"""The rest of report/declared.py goes by names alone, so no check may import it."""
DRAW_ANY_HISTORY = ("report/stats_plots.py", "report/faults.py", "report/page.py")
ACTIONS = {"kill", "pause", "partition", "break", "corrupt", "duplicate", "lose", "reorder", "slow"}
"""These are also words in annotations, names of families, and an adapter's hooks."""
MAY_NAME_ACTIONS = (
    "faults/control.py",
    "faults/plan.py",
    "faults/traits.py",
    "report/faults.py",
    "run/factories/adapter.py",
    "maelstrom/diagram.py",
)
HOMONYMS = {
    "run/phases/spare_writes.py": {"partition"},
    "faults/plan.py": {*CALL_ACTIONS},
    "faults/coverage/calls.py": {"pause-caller", "calls"},
    "report/page.py": {"calls"},
    "report/run.py": {"calls"},
    "run/checks/calls.py": {"calls"},
    "search/scenario.py": {"storm"},  # a recipe
    "search/record/contents.py": {"calls"},
    "search/record/page.py": {"calls"},
    "search/record/reached.py": {"calls"},
    "search/replacements.py": {"calls"},
}
"""Here these words are the actions that any fault can store at a call, and a field of the result."""
OLD_KINDS = (
    *("kill", "kill-leader", "kill-all", "kill-main", "kill-voters", "kill-recovering"),
    *("pause", "pause-leader", "reelect-leader", "membership", "upgrade"),
    *("partition", "partition-leader", "partition-one", "partition-half", "partition-ring"),
    *("partition-bridge", "partition-one-way", "partition-clients"),
    *("slow", "lag", "break", "lose", "duplicate", "reorder"),
    *("power-cut", "power-cut-all", "disk-full", "disk-error", "disk-slow", "corrupt"),
    *("crash-points", "kill-at-event", "partition-at-event", "hold"),
    *("clock-jump", "clock-strobe", "clock-drift"),
)
"""The kinds that existed before faults recorded their traits. Later kinds always record them."""


def test_the_manual_or_a_docstring_describes_all_that_a_fault_can_use():
    target = Target(
        cluster=MagicMock(), recorder=MagicMock(), barrier=MagicMock(), clients=1, interval_s=1,
        random=Random(0), fault_stats=FaultStats(),
    )  # fmt: skip
    cluster = ClusterControl("any", target, MagicMock(), aims_at_leader=False)
    members = {*dir(cluster), *dir(cluster.events), *dir(gong.Fault), *TRAITS}
    members |= {each.name for each in (*Role, *Placement, *Need, *Ability)}
    assert {name for name in members if not name.startswith("_")} - DOCUMENTED == set()


def with_helpers(modules):
    """Add the modules of the functions and classes to which these faults hand their cluster."""
    found, unseen = set(), list(modules)
    while unseen:
        found.add(module := unseen.pop())
        helpers = {inspect.getmodule(each) for each in given_the_cluster(module).values()}
        unseen += filter(is_part_of_a_fault, helpers - found)
    return sorted(found, key=str)


def is_part_of_a_fault(module):
    return re.match(r"gong\.harness\.faults\.(actions|drills|strategies)\.", module.__name__)


def given_the_cluster(module):
    """Return the callables of gong that a module calls with the cluster, its network or system."""
    found = {}
    for call in ast.walk(ast.parse(inspect.getsource(module))):
        if isinstance(call, ast.Call) and isinstance(call.func, ast.Name):
            arguments = map(ast.unparse, (*call.args, *(each.value for each in call.keywords)))
            called = vars(module).get(call.func.id)
            is_ours = getattr(called, "__module__", "").startswith("gong.")
            if is_ours and any(
                each.endswith(("cluster", "network", "system")) for each in arguments
            ):
                found[call.func.id] = called
    return found


@pytest.mark.parametrize("module", with_helpers(OF_FAULTS), ids=lambda module: module.__name__)
def test_built_in_faults_use_only_what_is_documented(module):
    source = inspect.getsource(module)
    assert not re.search(r"cluster\._|SLF001", source)
    used = re.findall(r"(?<!harness\.)cluster\.(?:stats|events|network|planned)\.(\w+)", source)
    used += re.findall(r"\b(?:leadership|network)\.(\w+)\(", source)
    called = given_the_cluster(module)
    helpers = (name for name in called if not is_part_of_a_fault(inspect.getmodule(called[name])))
    used += [name for name in helpers if name.startswith("_") or not called[name].__doc__]
    assert set(used) - DOCUMENTED == set()


@pytest.mark.slow
@pytest.mark.parametrize(
    "folder", ["faults", "planning", "run", "report", "search", "shrink", "suite", "testing"]
)
def test_nothing_outside_a_fault_knows_its_name_or_its_class(folder):
    modules, found = {module.__name__ for module in OF_FAULTS}, []
    for path in (ROOT / "harness" / folder).rglob("*.py"):
        place = path.relative_to(ROOT / "harness").as_posix()
        if (
            place.startswith(MAY_NAME_FAULTS)
            or f"gong.harness.{place[:-3].replace('/', '.')}" in modules
        ):
            continue
        names = {*KINDS, "clock-"} - (ACTIONS if place in MAY_NAME_ACTIONS else set())
        names -= HOMONYMS.get(place, set())
        for node in ast.walk(ast.parse(path.read_text())):
            if isinstance(node, ast.Constant) and node.value in names:
                found.append((place, node.value))
            elif isinstance(node, ast.ImportFrom) and node.module in modules:
                found += [(place, each.name) for each in node.names if not each.name.isupper()]
            elif isinstance(node, ast.ImportFrom) and node.module == declared_by.__module__:
                imported = {each.name for each in node.names} - OBEY_DECLARATIONS
                found += [(place, name) for name in imported if place not in DRAW_ANY_HISTORY]
    assert found == []


def copy_of(kind, name):
    """Return a user's fault that shares only its documented attributes with a built-in one."""
    return type("Mine", (gong.Fault,), {"name": name, **{t: getattr(kind, t) for t in TRAITS}})


@pytest.mark.parametrize("mix", ["all", "swarm"])
@pytest.mark.parametrize("nodes", [1, 5])
def test_faults_with_the_same_attributes_get_the_same_plan(mix, nodes):
    names = {name: f"mine-{number}" for number, name in enumerate(KINDS)}
    mine = {names[name]: copy_of(kind, names[name]) for name, kind in KINDS.items()}
    settings = Settings(
        seed=1, nodes=nodes, time_limit_s=300, timeout_s=5, shuffles=True, overlaps=True,
        is_dense=mix == "swarm",
    )  # fmt: skip
    plan = make_plan(requested([mix], KINDS), settings, KINDS)
    assert make_plan(requested([mix], mine), settings, mine) == tuple(
        replace(each, kind=names[each.kind]) for each in plan
    )


ONLY_IN_RECIPES = {
    Placement.CONTINUOUS,
    Placement.LAST,
    Placement.DRILL,
    Placement.AFTER_CATCHING_UP,
}


@pytest.mark.parametrize("placement", [each for each in Placement if each not in ONLY_IN_RECIPES])
def test_a_fault_shares_its_placement_with_the_built_in_ones(placement):
    kind = next(kind for kind in KINDS.values() if placement in kind.placement)
    registry = {**KINDS, "mine": copy_of(kind, "mine")}
    mix = "swarm" if placement is Placement.EVERY_SWARM else "all"
    settings = Settings(
        seed=1, nodes=5, time_limit_s=900, timeout_s=5, shuffles=True, overlaps=True
    )
    kinds = [each.kind for each in make_plan(requested([mix], registry), settings, registry)]
    assert kinds.count("mine") > kinds.count(kind.name) / 2 > 0


async def test_the_history_has_what_a_fault_declares(autojump_clock, tmp_path):
    class Evict(gong.Fault):
        is_confined, tests_failover, excuses_crashes, family = True, False, True, "disk"

        async def inject(self, cluster, _random):
            await cluster.kill(3)

    run = Run(Cluster(), fault("evict", 0, 1), kinds={"evict": Evict})
    await run.schedule.run(60)
    with Recorder(tmp_path / "history.jsonl", lambda: 0) as recorder:
        for (_, f, _), value in zip(run.events, run.values, strict=True):
            recorder.annotate("nemesis", f, value)
    history = load(tmp_path / "history.jsonl")
    (found,) = faults_of(history)
    assert (found.nodes, found.declared) == (("n3",), ("disk", True, False, True, False))
    assert {(b.family, b.detail) for b in read_faults(history.annotations).bands} == {("disk", "")}


@pytest.mark.parametrize("kind", KINDS.values(), ids=KINDS)
def test_no_name_changes_what_checks_conclude_from_the_record_of_a_fault(kind):
    declares = {trait: getattr(kind, trait) for trait in _RECORDED}

    def conclusions(name):
        value = {"nemesis": name, "declares": declares}
        return tuple(each(name, value) for each in (declared_by, is_crash, is_pause))

    assert set(map(conclusions, (*KINDS, "crash", "freeze"))) == {conclusions("mine")}


@pytest.mark.parametrize("name", OLD_KINDS)
def test_a_name_in_an_old_history_implies_what_the_fault_now_declares(name):
    kind = KINDS[name]
    implied = declared_by(name, {"cut": []} if Ability.CUT in kind.needs else {})
    assert implied.tests_failover == kind.tests_failover
    assert implied.excuses_crashes == kind.excuses_crashes
    assert implied.stops_gradually == kind.stops_gradually
    # A fault of all nodes leaves no majority, so the progress check ignores it either way.
    assert implied.is_confined == kind.is_confined or name.endswith("-all")


def test_the_report_has_a_colour_for_each_family():
    assert {*get_args(Family)} == {"", *FAMILIES}
