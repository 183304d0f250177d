"""Mutants of the harness. Each undoes one guard, and names the case that must notice it."""

import json
from importlib.util import find_spec
from pathlib import Path
from typing import NamedTuple

from tests.generated.case import Case


class Mutant(NamedTuple):
    """In the source of `module`, `new` takes the place of `old`."""

    module: str
    old: str
    new: str
    complaint: str
    """A part of the rule that the case must report as broken."""

    @property
    def source(self):
        return Path(find_spec(f"gong.harness.{self.module}").origin).read_text()

    def variables(self):
        """Return the environment in which gong has this mutant."""
        return {
            "PYTHONPATH": str(Path(__file__).with_name("mutation")),
            "GONG_TEST_MUTANT": json.dumps([f"gong.harness.{self.module}", self.old, self.new]),
        }


def _without(check):
    return _wrong("run.checks", "\nCHECKS: ", f"\n{check} = lambda _: ()\nCHECKS: ")


def _wrong(module, old, new):
    return Mutant(module, old, new, "but expected")


_ALONE = "kind=adapter workload=kv nodes=1"
_NO_WRITES = "victim=back step=write behaviour=fail onset=restart"
_IDLE = "victim=fault step=idle behaviour=nothing"
_UNCHECKED = "victim=test step=invariant behaviour=removed"
_KNOWN = "known:lost write after pause+violation after pause"
_MASKING = "run.stored.masking"

_BY_CASE = {
    f"{_ALONE} faults=kill-all {_NO_WRITES}": {
        "no-probes": _wrong("run.runner", "await self._tested.probe_recovery()", "pass"),
    },
    f"{_ALONE} start=pytest faults=kill:back {_NO_WRITES}": {
        "pytest-without-probes": _wrong("testing.verdict", "probes=not has_failed", "probes=False"),
        "pytest-without-report": Mutant(
            "testing.failures",
            '"history.jsonl", "report.html",',
            '"history.jsonl",',
            "failed tests",
        ),
    },
    f"kind=adapter start=pytest workload=kv nodes=3 faults=kill-leader {_IDLE}": {
        "pytest-needs-no-failover": _without("check_failovers"),
    },
    f"{_ALONE} faults=sole-witness {_IDLE}": {
        "survey-counts": _wrong(
            "faults.drills.storage_trial", "coverage.met.total() - struck_before", "1"
        ),
    },
    f"kind=stack faults=power-cut:front {_IDLE}": {
        "empty-disk-counts": _wrong("faults.actions.disk", "(await disk.usage()).is_written", "1"),
    },
    f"kind=stack faults=kill:front,kill:back@log:never {_IDLE}": {
        "missing-fault-passes": _wrong(
            "run.checks.coverage", "if not stats.faults.get(name):", "if 0:"
        ),
    },
    "kind=source start=python bug=True bug_in=set-up": {
        "set-up-is-reused": _wrong(
            "applications.run.factory", 'start_from="migrations"', 'start_from="set-up"'
        ),
    },
    "kind=stack cache=full bug=True bug_in=migration": {
        "listings-are-ignored": _wrong("run.set_up.sources", "paths += folder.iterdir()", "pass"),
    },
    "kind=stack victim=back step=start behaviour=child-segfault": {
        "no-crashes": _without("check_crashes"),
    },
    "kind=stack victim=front step=write behaviour=child-assert onset=once": {
        "no-assertions": _without("check_assertions"),
    },
    f"{_ALONE} faults=kill-all victim=back step=start behaviour=crash onset=restart": {
        "no-exits": _without("check_servers"),
    },
    f"{_ALONE} victim=back step=write behaviour=complain onset=once": {
        "no-logs": _without("check_logs"),
    },
    f"{_ALONE} mode=search victim=back step=background behaviour=fail": {
        "dead-thread-passes": _wrong(
            "run.checks.logs", "found.is_dead_thread or found.is_crash", "False"
        ),
    },
    f"{_ALONE} faults=kill-all victim=back step=key behaviour=fail onset=restart": {
        "no-lost-data": _without("check_final_reads"),
    },
    "kind=stack victim=back step=write behaviour=hang onset=once": {
        "no-hangs": _without("check_hangs"),
    },
    "kind=adapter faults=own victim=test step=heal behaviour=fail": {
        "unfinished-run-passes": _without("check_completion"),
    },
    f"{_ALONE} victim=test step=write behaviour=fail": {
        "no-success-passes": _wrong("run.checks.coverage", "from _without_success(run)", "from ()"),
    },
    f"kind=adapter mode=fix workload=invariant bug=True {_UNCHECKED}": {
        "fix-without-its-check": _wrong(
            "search.retries", ":= self.scenario.missing_checks(result)", ":= []"
        ),
    },
    f"{_ALONE} faults=kill:back bug=True 'changes={_KNOWN}'": {
        "known-after-any-fault": _wrong(
            "run.known_failures",
            "bool(self._explaining(failure, self._faults_of(declaration)))",
            "True",
        ),
    },
    "kind=adapter workload=secrets bug=True secrets=shell,shell2,shell3 writers=back.start": {
        "secret-in-result": Mutant(
            _MASKING, "secrets.masked_json(fields, _OWN_FIELDS)", "{**fields}", "the secret of"
        ),
        "secret-in-log": Mutant(_MASKING, "secrets.masked(piece)", "piece", "/logs/"),
        "secret-in-name": Mutant(_MASKING, "    _mask_names(run, secrets)\n", "", "name of a file"),
        "masking-follows-links": Mutant(_MASKING, "path.lstat()", "path.stat()", "have changed"),
    },
    "kind=adapter bug=True changes=words:passed+failed+violation+invoke+restart": {
        "own-words-are-masked": Mutant(
            _MASKING, "masked_json(fields, _OWN_FIELDS)", "masked_json(fields)", "status 255"
        ),
    },
}

CASES = [Case.parse(words) for words in _BY_CASE]
MUTANTS = {
    name: (mutant, Case.parse(words))
    for words, mutants in _BY_CASE.items()
    for name, mutant in mutants.items()
}
