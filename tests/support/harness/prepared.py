"""Prepared runs for tests that choose every option themselves."""

from gong.harness.adapters.catalogue import OWN
from gong.harness.adapters.redis_single import System as AnyAdapter
from gong.harness.faults.kinds import KINDS
from gong.harness.planning.faults import plan_for
from gong.harness.run.display import summary
from gong.harness.run.factories.adapter import Adapted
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


def result_of_run(options, directory, observed, *, requires_stress=True):
    """Return what `gong run --json` prints for the history in this directory, and the exit code."""
    run = prepared(options)
    run.system.requires_stress = requires_stress
    result = judge(run, directory, observed)
    return result.as_json(), CODES[result.outcome]


def summary_of(result):
    """Return the verbose summary of a result in its JSON form."""
    return summary(RunResult.of(result), is_verbose=True)
