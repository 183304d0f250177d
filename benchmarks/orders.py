"""Measure the native and reference searches for sequential consistency and `mdl`.

    python -m benchmarks.orders [--limit 10] [--only WORDS]

The histories come from a sequentially consistent store that lags, and from sessions with four
operations in flight, with few or "distinct" values. "bursts" are histories like those of `gong run
--protocol mdl`, in which a third of the cas operations are mismatches. Each history is checked as
it is and with one read changed. Times include explaining a violation and replaying a witness, but
not the linearizability check that `check` runs first. Each case runs once, so the figures show only
orders of magnitude.
"""

import argparse
import random
import time
from collections.abc import Iterator
from pathlib import Path

from gong.checker import Budget, find_model
from gong.checker.budget import Meter
from gong.checker.linearizability.key_engine import Accepted, Refuted
from gong.checker.sequential import Consistency, validate_order
from gong.checker.sequential.decide import search_history
from gong.history import Operation, load
from tests.support.checker.mdl_histories import bursting_history
from tests.support.checker.session_histories import (
    ask_register,
    lagging_history,
    pipelined_history,
    with_another_read,
)

SIXTY = (
    Path(__file__).parents[1] / "tests/data/histories/bad/register-sixty-writers.operations.jsonl"
)

MODEL = find_model("kv")  # kv also accepts `read` and `write`


def cases() -> Iterator[tuple[str, Consistency, list[Operation]]]:
    """Yield the name, consistency model and history of each case."""
    yield from register_cases()
    for operations, sessions in ((10_000, 5), (10_000, 20), (10_000, 50), (6_000, 100)):
        name = f"{operations} operations, {sessions} sessions, bursts"
        rng = random.Random(name)
        history = bursting_history(rng, operations=operations, sessions=sessions, keys=10)
        yield name, Consistency.MDL, history
        yield f"{name}, changed", Consistency.MDL, with_another_read(rng, history)
    yield "sixty writers", Consistency.SEQUENTIAL, list(load(SIXTY).operations)


def register_cases() -> Iterator[tuple[str, Consistency, list[Operation]]]:
    """Yield the cases that have only reads and writes."""
    sizes = ((300, 20), (1_000, 5), (1_000, 20), (10_000, 5), (10_000, 20))
    for order, generate in (
        (Consistency.SEQUENTIAL, lagging_history),
        (Consistency.MDL, pipelined_history),
    ):
        for operations, sessions in sizes:
            for values in (2, 3, 0):
                name = (
                    f"{operations} operations, {sessions} sessions, {values or 'distinct'} values"
                )
                rng = random.Random(name)
                history = generate(
                    rng,
                    MODEL,
                    ask_register(values),
                    operations=operations,
                    sessions=sessions,
                    keys=6,
                )
                yield name, order, history
                yield f"{name}, changed", order, with_another_read(rng, history)


def measure(operations: list[Operation], order: Consistency, engine: str, limit_s: float) -> str:
    """Return the verdict and its time, formatted for the table."""
    started = time.perf_counter()
    meter = Meter(Budget(time_limit_s=limit_s, memory_limit_mb=2_000))
    found = search_history(operations, MODEL, order, meter, engine=engine)
    if isinstance(found, Accepted):
        assert validate_order(operations, MODEL, found.order, order) is None
    seconds = time.perf_counter() - started
    verdict = {Accepted: "yes", Refuted: "no"}.get(type(found), "undecided")
    return f"{verdict} {seconds:.2f} s"


def main() -> None:
    """Print a table in Markdown."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--limit", type=float, default=10.0)
    parser.add_argument("--only", default="")
    arguments = parser.parse_args()
    print("| history | order | reference | native |\n|---|---|---|---|")
    for name, order, operations in cases():
        if arguments.only in f"{name} {order.value}":
            found = [measure(operations, order, e, arguments.limit) for e in ("reference", "auto")]
            print(f"| {name} | {order.value} | {' | '.join(found)} |", flush=True)


if __name__ == "__main__":
    main()
