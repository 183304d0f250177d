"""The cases that CI tries: one of each family, kind and mode, and those of faults and of mutants."""

from itertools import count, product

import pytest

from gong.harness.cluster.disk import mount
from gong.harness.virtual.supervisor import why_not
from tests.generated.case import BUSY, DISK_FAULTS, KINDS, MODES, Case
from tests.generated.families import FAMILIES
from tests.generated.mutants import CASES, MUTANTS
from tests.generated.rules import try_case

pytestmark = pytest.mark.process

FOUND = """
kind=adapter seed=0 workload=invariant faults=kill:front,partition:front-back
kind=adapter bug=True changes=operation:poll
kind=adapter workload=halves secrets=shell,shell2,shell3
kind=stack faults=kill:back bug=True changes=words:passed+failed+violation+invoke+restart
kind=adapter workload=invariant faults=kill-all victim=back step=write behaviour=fail onset=restart
kind=maelstrom workload=kv nodes=1 faults=kill-all victim=back step=recover behaviour=nothing onset=restart
kind=adapter workload=kv nodes=1 victim=back step=write behaviour=spin onset=late
kind=images writers=front.write changes=volume
"""


def first_case(family, kind, mode):
    """A loop and a bulk of writes cost much CPU time, so the drawn cases have neither."""
    cases = (
        each for each in map(FAMILIES[family], count()) if (each.kind, each.mode) == (kind, mode)
    )
    return next(c for c in cases if c.behaviour not in BUSY and "kill-after-bulk" not in c.faults)


@pytest.fixture(scope="module", autouse=True)
def _shared_image_cache(tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_CACHE_HOME", str(tmp_path_factory.mktemp("cache")))
        yield


def tried(case, mutant=None):
    has_disks = any(each.startswith(DISK_FAULTS) for each in case.faults)
    if problem := why_not() or (has_disks and mount.why_not()):
        pytest.skip(problem)
    return try_case(case, mutant=mutant)


def check(case):
    trial = tried(case)
    repeat = f"{trial.screen}\nTo repeat it: python -m tests.generated {case}"
    assert trial.broken == [], repeat
    assert not trial.is_empty, repeat


@pytest.mark.parametrize(("family", "kind", "mode"), [*product(FAMILIES, KINDS, MODES)])
def test_a_generated_case_breaks_no_rule(family, kind, mode):
    check(first_case(family, kind, mode))


@pytest.mark.parametrize("words", FOUND.strip().splitlines())
def test_a_case_that_has_shown_a_fault_breaks_no_rule(words):
    check(Case.parse(words))


@pytest.mark.parametrize("case", CASES, ids=str)
def test_the_case_of_a_mutant_breaks_no_rule_without_it(case):
    check(case)


@pytest.mark.parametrize("name", MUTANTS)
def test_a_mutant_of_the_harness_is_noticed(name):
    mutant, case = MUTANTS[name]
    trial = tried(case, mutant)
    repeat = f"{trial.screen}\nTo repeat it: python -m tests.generated {name}"
    assert any(mutant.complaint in each for each in trial.broken), f"{trial.broken}\n{repeat}"
