"""Prepared runs for tests that choose every option themselves."""

import dataclasses

from gong.harness.adapters.catalogue import OWN
from gong.harness.adapters.redis_single import System as AnyAdapter
from gong.harness.faults.injected import Injected
from gong.harness.faults.interface import FaultStats
from gong.harness.faults.kinds import KINDS
from gong.harness.planning.faults import plan_for
from gong.harness.run.display import summary
from gong.harness.run.factories.adapter import Adapted
from gong.harness.run.observations import Observed
from gong.harness.run.preparation import PreparedRun
from gong.harness.run.result import CODES, RunResult
from gong.harness.run.user_tests.definition import Test, adapter_of
from gong.harness.run.verdicts import judge
from gong.harness.store.system import OwnReplicas


def prepared(options, adapter=None, *, workload=None):
    """Return a run with exactly these options, whether or not the machine could perform it."""
    test = Test(adapter or (OWN if options.system == OWN else AnyAdapter), workload)
    plan = plan_for(options, [name for name in options.named_faults if name in KINDS])
    return PreparedRun(
        test=test,
        options=options,
        system=OwnReplicas(test) if test.system == OWN else Adapted(test, adapter_of(test.system)),
        plan=plan,
        kinds={fault.kind: KINDS[fault.kind] for fault in plan},
    )


def observed_with(*, fault_stats=None, faults_skipped=(), **fields):
    """Return observations in which each of these fields is set in the part that has it."""
    parts = {each.name: getattr(Observed(), each.name) for each in dataclasses.fields(Observed)}
    parts["faults"] = Injected.of(fault_stats or FaultStats(), dict(faults_skipped))
    for name, value in fields.items():
        if name in parts:
            parts[name] = value
        else:
            [owner] = (
                p for p in parts if p not in ("faults", "streaming") and hasattr(parts[p], name)
            )
            parts[owner] = dataclasses.replace(parts[owner], **{name: value})
    return Observed(**parts)


def result_of_run(options, directory, observed, *, log_patterns=(), workload=None):
    """Return what `gong run --json` prints for the history in this directory, and the exit code."""
    run = prepared(options, workload=workload)
    run.system.log_patterns = log_patterns
    result = judge(run, directory, observed)
    return result.as_json(), CODES[result.outcome]


def summary_of(result):
    """Return the verbose summary of a result in its JSON form."""
    return summary(RunResult.of(result), is_verbose=True)
