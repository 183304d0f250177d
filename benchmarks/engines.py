"""Measure the specialized Python engines on valid and altered histories of 20 processes.

    python -m benchmarks.engines [--quick]

In an altered history, one late result is replaced by the result of another operation of the same
kind. If all results are equal, an operation is changed instead. The engines run in this process.
The figures are median CPU times, and exclude generating the history and replaying the witness.
"""

import argparse
import random
import statistics
import time
from dataclasses import replace
from typing import Final

from msgspec import structs

from gong.checker.linearizability.key_engine import Accepted, Declined, Refuted
from gong.checker.linearizability.plan import key_engines
from gong.checker.linearizability.witness import validate_order
from gong.checker.model import Model
from gong.history import Operation
from tests.support.checker.generators import KINDS, Kind, legal_history

SIZES: Final = (1_000, 10_000, 100_000)
REPEATS: Final = 3
SKIPPED: Final = ("kv", "priority-ties")
"""The engines decline most `kv` histories (a key is deleted twice), and unknown polls among ties
are slow to generate.
"""

KEYED: Final = {"append-list": 64, "kv-text": 64}
"""Operations per key for models whose reads return the whole state, so history size is quadratic.
"""


def parts_of(kind_name: str, size: int, crashed: float) -> list[list[Operation]]:
    """Generate a reproducible history, as one part or as several small ones."""
    kind = distinct(kind_name)
    each = KEYED.get(kind_name, size)
    return [
        legal_history(random.Random(f"{kind_name} {n}"), kind, each, processes=20, crashed=crashed)
        for n in range(size // each)
    ]


def distinct(kind_name: str) -> Kind:
    """Return the kind with enough values for any size, and no duplicates if engines decline them."""
    kind = KINDS[kind_name]
    if kind_name == "set":
        return replace(kind, values=lambda number: number % 1000, duplicates=0.0)
    if kind_name == "priority-queue":
        return replace(kind, values=lambda number: number * 7919 % 1_000_003, duplicates=0.0)
    return kind if kind_name == "counter" else replace(kind, duplicates=0.0)


def alter(part: list[Operation]) -> None:
    """Give a late operation the result of an early one."""
    results: dict[str, list[Operation]] = {}
    for operation in part:
        if operation.return_ is not None and operation.output is not None:
            results.setdefault(operation.f, []).append(operation)
    for late in part[int(len(part) * 0.8) :]:
        if late.return_ is None or late.output is None:
            continue
        for other in results[late.f][:10]:
            if late.output != other.output:
                part[late.index] = structs.replace(late, output=other.output)
                return
    # For a lock, turn the last operation into its opposite.
    last = max((o for o in part if o.return_ is not None), key=lambda o: o.call)
    part[last.index] = structs.replace(last, f="release" if last.f == "acquire" else "acquire")


def judge(parts: list[list[Operation]], model: Model) -> tuple[float, str]:
    """Return the CPU time in seconds, and a description of the result."""
    started = time.process_time()
    answers: list[Accepted | Refuted | Declined] = []
    for part in parts:
        answer: Accepted | Refuted | Declined = Declined("no engine")
        for engine in key_engines(model):
            answer = engine.decide(part, model)
            if not isinstance(answer, Declined):
                break
        answers.append(answer)
        if isinstance(answer, Refuted):
            break
    seconds = time.process_time() - started
    last = answers[-1]
    if isinstance(last, Refuted):
        return seconds, f"refuted: {last.rule}, {len(last.counterexample.operations)} operations"
    declined = [answer for answer in answers if isinstance(answer, Declined)]
    if declined:
        return seconds, f"declined: {declined[0].reason}"
    for part, answer in zip(parts, answers, strict=True):
        assert isinstance(answer, Accepted)
        if len(part) <= 10_000:
            assert validate_order(part, model, answer.order) is None
    return seconds, "accepted"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--quick", action="store_true", help="run only the small sizes, once each")
    parser.add_argument("--only", help="run only this kind of history")
    arguments = parser.parse_args()
    print(
        f"{'history':<15} {'operations':>10} {'crashed':>8} {'':<8} {'s':>8} {'ops/s':>9}  answer"
    )
    for kind_name, kind in KINDS.items():
        if kind_name in SKIPPED or arguments.only not in (None, kind_name):
            continue
        for size in SIZES[:2] if arguments.quick else SIZES:
            for crashed in (0.0, 0.02):
                for altered in (False, True) if crashed == 0.0 else (False,):
                    parts = parts_of(kind_name, size, crashed)
                    if altered:
                        alter(parts[-1])
                    runs = [
                        judge(parts, kind.model) for _ in range(1 if arguments.quick else REPEATS)
                    ]
                    seconds = statistics.median(run[0] for run in runs)
                    what = "altered" if altered else "valid"
                    count = sum(map(len, parts))
                    print(
                        f"{kind_name:<15} {count:>10} {crashed:>8.0%} {what:<8} {seconds:8.3f} "
                        f"{count / seconds:9.0f}  {runs[0][1]}",
                        flush=True,
                    )


if __name__ == "__main__":
    main()
