"""Check sample histories as `gong check` does, under a distorted clock, and print all but the times.

The argument is `frozen`, for a clock that stands still, or `racing`, for a fast one that also jumps.
"""

import itertools
import json
import random
import sys
import time

readings, cpu_time = itertools.count(), time.process_time


def racing():
    return 2 * cpu_time() + 0.3 * min(next(readings) // 3_000, 10)


clock = {"frozen": lambda: 0.0, "racing": racing}[sys.argv[1]]
time.monotonic = time.perf_counter = time.process_time = time.thread_time = clock

from benchmarks.custom_models import crash_histories, plain_histories  # noqa: E402 - modules bind the clock on import
from gong.checker import Budget, Linearizable, find_model  # noqa: E402
from gong.harness.cli.file_check import check_files  # noqa: E402
from gong.harness.cli.models import specification  # noqa: E402
from gong.harness.cli.outcome import Acceptance  # noqa: E402
from gong.history import History  # noqa: E402

WORKLOADS = crash_histories.WORKLOADS | plain_histories.WORKLOADS

for case in sys.argv[2:]:
    name, undone, *built_in = case.split(":")
    workload = WORKLOADS[name]
    crashed = crash_histories.with_crashes(
        workload, random.Random(name), operations=200, undone=int(undone)
    )
    model = find_model(*built_in) if built_in else workload.model
    specified = specification(
        {}, case, model=model, model_name=name, initial=None, consistency=None
    )
    history = History(operations=crashed.operations)
    checked = check_files(
        [case], load=lambda _, found=history: found, specify=lambda *_, found=specified: found,
        engine="auto", trace=None, budget=Budget(memory_limit_mb=1_000), acceptance=Acceptance(),
    )  # fmt: skip
    verdict = checked.verdict
    result = {k: v for k, v in checked.result.items() if not k.endswith(("seconds", "_mb"))}
    is_valid = isinstance(verdict, Linearizable)
    evidence = list(verdict.witness.order) if is_valid else verdict.counterexample.steps
    print(json.dumps([case, result, repr(evidence)]))  # noqa: T201
