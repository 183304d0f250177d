"""Short histories and observations of runs that have ended, and their results."""

from collections.abc import Iterator
from dataclasses import replace
from itertools import count
from typing import Any

from gong.harness.faults.interface import FaultStats, Kill
from gong.harness.planning.options import RunOptions
from gong.harness.run.observations import Observed
from gong.harness.run.result import RunResult
from gong.harness.run.stored.directory import RunDirectory
from gong.history import Recorder
from tests.support.harness.prepared import observed_with, result_of_run

OPTIONS = RunOptions(seed=1, clients=20, faults=("kill-leader",))
GOOD_KILL = Kill(2, "1.2", in_flight=15, new_leader_s=0.4)


def millisecond_clock() -> Iterator[int]:
    return count(0, 1_000_000)


def write(
    run: RunDirectory, *operations: tuple[str, Any, str, Any], read_finally: object = "v2"
) -> None:
    """Write a good history, `operations` (f, argument, kind of response, result), a last read."""
    ticks = millisecond_clock()
    with Recorder(run.history, lambda: next(ticks), header={"model": "kv"}) as recorder:

        def perform(f: str, argument: object, kind: str, result: object) -> None:
            if f == "get":
                invocation = recorder.invoke(0, f, key="k")
            else:
                invocation = recorder.invoke(0, f, argument, key="k")
            if kind == "ok":
                recorder.ok(invocation, result)
            else:
                recorder.fail(invocation, result)

        for operation in operations:
            perform(*operation)
        perform("get", None, "ok", read_finally)


PUT = ("put", "v1", "ok", "v1")
GET = ("get", None, "ok", "v1")
CAS = ("cas", ["v1", "v2"], "ok", ["v1", "v2"])
STALE = "v1"
"""For the last read, after the cas: not linearizable."""


def observed(**changes: Any) -> Observed:  # noqa: ANN401 - whatever Observed has
    fault_stats = FaultStats(faults={"kill-leader": 1}, kills=[GOOD_KILL])
    return observed_with(**{"fault_stats": fault_stats, "load_s": 2.0} | changes)


def judged(out, *, log="", last_read="v2", options=OPTIONS, log_patterns=(), **seen):
    run = RunDirectory.create(replace(OPTIONS, out=out))
    (run.path / "logs").mkdir()
    (run.path / "logs/n1.log").write_text(log)
    write(run, PUT, GET, CAS, read_finally=last_read)
    result, _ = result_of_run(options, run, observed(**seen), log_patterns=log_patterns)
    run.write_result(RunResult.of(result))
    return result


DEAD = 'Exception in thread "a" java.lang.IllegalStateException\n\tat A.replicate(A.java:2)\n'
