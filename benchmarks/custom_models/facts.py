"""Measure how stamps and a deadline help to check twelve ordinary classes.

    python -m benchmarks.custom_models.facts [--facts both,stamps,deadline,none] [--limit 5] [--operations 1000]

Each history has ten clients and four crashes. Each check runs in a process of its own, whose CPU time
is limited. A buggy history can be valid, because its bug may have left no trace.
"""

import argparse
import signal
import time
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from multiprocessing import get_context
from typing import Any, Final, NamedTuple, get_args

from msgspec import structs

from benchmarks.custom_models.fact_classes import REQUESTS
from benchmarks.custom_models.fact_histories import DEADLINE_S, Bug, Server, simulate
from gong.checker import Model, model_of, peak_resident_mb
from gong.checker.formal import check
from gong.history import Operation

FACTS: Final[dict[str, dict[str, Any]]] = {
    "both": {"trust_stamps": True, "effect_within_s": DEADLINE_S},
    "stamps": {"trust_stamps": True},
    "deadline": {"effect_within_s": DEADLINE_S},
    "none": {},
}


class Measured(NamedTuple):
    """The result of one check."""

    verdict: str
    cpu_s: float
    peak_mb: float


class _OutOfTime(BaseException):
    pass


def _interrupt(deadline: float, *_: object) -> None:
    # The timer counts ticks, and can fire a quarter too early on a busy machine.
    if time.process_time() >= deadline:
        raise _OutOfTime


def measure(kind: type, bug: Bug, facts: str, options: argparse.Namespace) -> Measured:
    """Generate a history and check it. Every other class numbers its updates as etcd does."""
    number = list(REQUESTS).index(kind)
    server = Server(bug=bug, numbers_refusals=bool(number % 2), batch_share=options.batches)
    history = simulate(
        kind, REQUESTS[kind], server, seed=options.seed + number, operations=options.operations
    )
    if "trust_stamps" not in FACTS[facts]:
        history = [structs.replace(operation, stamp=None) for operation in history]
    return measured(history, model_of(kind), options.limit, **FACTS[facts])


def measured(history: list[Operation], model: Model, limit_s: float, **facts: Any) -> Measured:  # noqa: ANN401 - as in `check`
    """Check a history within a limit on the CPU time of this process."""
    started = time.process_time()
    signal.signal(signal.SIGPROF, partial(_interrupt, started + limit_s))
    signal.setitimer(signal.ITIMER_PROF, limit_s, 0.1)
    try:
        verdict = str(check(history, model, **facts).kind)
    except _OutOfTime:
        # Leaving this block frees the search, which can last until the next signal.
        signal.setitimer(signal.ITIMER_PROF, 0)
        verdict = "undecided"
    signal.setitimer(signal.ITIMER_PROF, 0)
    return Measured(verdict, time.process_time() - started, peak_resident_mb())


def measured_apart(history: list[Operation], model: Model, limit_s: float) -> Measured:
    """Check a history in a process of its own, which has its own caches and its own peak of memory."""
    with ProcessPoolExecutor(1, get_context("fork")) as process:
        return process.submit(measured, history, model, limit_s).result()


def main() -> None:
    """Print a table for each choice of facts."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--facts", default="both,stamps,deadline")
    parser.add_argument("--bugs", default=",".join(get_args(Bug)))
    parser.add_argument("--limit", type=float, default=5, help="CPU seconds for each check")
    parser.add_argument("--operations", type=int, default=1000)
    parser.add_argument("--batches", type=float, default=0, help="the share of shared positions")
    parser.add_argument("--seed", type=int, default=0)
    options = parser.parse_args()
    bugs = options.bugs.split(",")
    for facts in options.facts.split(","):
        print(f"\n| {facts} | {' | '.join(bugs)} |\n|{'---|' * (len(bugs) + 1)}")
        results = []
        for kind in REQUESTS:
            for bug in bugs:
                with ProcessPoolExecutor(1, get_context("fork")) as process:
                    results.append(process.submit(measure, kind, bug, facts, options).result())
                assert bug != "none" or results[-1].verdict != "not-linearizable", "a false alarm"
            cells = (f"{one.verdict} {one.cpu_s:.2f} s" for one in results[-len(bugs) :])
            print(f"| {kind.__name__} | {' | '.join(cells)} |", flush=True)
        decided = [one for one in results if one.verdict != "undecided"]
        print(
            f"\n{dict(Counter(one.verdict for one in results))}; the decided checks took "
            f"{sum(one.cpu_s for one in decided):.1f} s in all, and at most "
            f"{max((one.cpu_s for one in decided), default=0):.2f} s and "
            f"{max((one.peak_mb for one in decided), default=0):.0f} MB"
        )


if __name__ == "__main__":
    main()
