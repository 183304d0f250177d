"""Build the value of the fixture `system` around a cluster that a test has opened itself."""

from gong.harness.planning.options import RunOptions
from gong.harness.testing.recording import SharedRecording
from gong.harness.testing.running import RunningSystem
from gong.harness.testing.verdict import ManualRun
from tests.support.harness.prepared import prepared


def running_system(cluster, out, recording=None):
    options = RunOptions(system="adapter", seed=1, out=out)
    return RunningSystem(
        cluster, ManualRun.create(prepared(options, cluster.system), recording or SharedRecording())
    )
