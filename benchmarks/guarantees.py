"""The CPU time and peak memory of `gong check` for the models with weaker guarantees.

    python -m benchmarks.guarantees --operations 1000000 [--edn] [--write PAGE] [MODEL…]

Each history is valid, has 20 concurrent clients, and is read from a file of JSON lines, or with
`--edn` from Jepsen's format. The figures cover the whole command. `register` is measured too, as the
unit of comparison.
"""

import argparse
import os
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Final

import msgspec

sys.path.append(str(Path(__file__).parents[1]))  # this file also runs as a script

from benchmarks.tables import add_write_option, table_head, table_row, write_table
from gong.history.formats import edn

Step = tuple[str, Any, Any, Any]
"""The name, key, argument and result of an operation."""

CLIENTS: Final = 20
KEYS: Final = 101


def _register(count: int) -> Iterator[Step]:
    for n in range(count // 2):
        yield "write", n % KEYS, n, None
        seen = n - n % 7
        yield "read", seen % KEYS, None, seen


def _queue(count: int) -> Iterator[Step]:
    for n in range(count // 2):
        yield "enqueue", None, n, None
        yield "dequeue", None, None, n


def _set(count: int) -> Iterator[Step]:
    yield from (("add", None, n, None) for n in range(count))
    yield "final-read", None, None, [*range(count)]


def _counter(count: int) -> Iterator[Step]:
    for n in range(count // 2):
        yield "add", None, 2, None
        yield "read", None, None, 2 * n + 2
    yield "final-read", None, None, count // 2 * 2


def _log(count: int) -> Iterator[Step]:
    for n in range(count // 2):
        offset, key = divmod(n, KEYS)
        yield "send", key, n, offset
        yield "poll", key, offset, [[offset, n]]


def _transactions(count: int) -> Iterator[Step]:
    """In Jepsen's form, each operation sends a message and polls an earlier one of its own client."""
    for n in range(count + CLIENTS):
        offset, client = divmod(n, CLIENTS)
        steps: list[Any] = [["poll"], ["send", client, n]]
        polled = {client: [[offset - 1, n - CLIENTS]]} if offset else {}
        results = [["poll", polled], ["send", client, [offset, n]]]
        yield "txn", None, steps[: 1 + (n < count)], results[: 1 + (n < count)]


def _bank(count: int) -> Iterator[Step]:
    balances = [count] * 5
    for n in range(count // 2):
        source, target, amount = n % 5, n % 3, n % 7
        balances[source] -= amount
        balances[target] += amount
        yield "transfer", None, {"from": source, "to": target, "amount": amount}, None
        yield "read", None, None, dict(enumerate(balances))


HISTORIES: Final[dict[str, Callable[[int], Iterator[Step]]]] = {
    "register": _register,
    "at-least-once-queue": _queue,
    "eventual-set": _set,
    "eventual-counter": _counter,
    "counter-bounds": _counter,
    "unique-ids": lambda count: (("generate", None, None, f"id-{n}") for n in range(count)),
    "echo": lambda count: (("echo", None, f"text {n}", f"text {n}") for n in range(count)),
    "kafka-log": _log,
    "kafka-log:transactions": _transactions,
    "bank": _bank,
}


def write(path: Path, steps: Iterator[Step]) -> None:
    """Write a history in which each operation overlaps those of most other clients."""
    with path.open("wb") as file:
        for n, (f, key, value, output) in enumerate(steps):
            call = 10 * (n + CLIENTS if f == "final-read" else n)
            line = {"process": n % CLIENTS, "f": f, "value": value, "output": output}
            line |= {"call_ns": call, "return_ns": call + 10 * CLIENTS - 5}
            file.write(msgspec.json.encode(line if key is None else line | {"key": key}) + b"\n")


def write_edn(path: Path, steps: Iterator[Step]) -> None:
    """Write a history in Jepsen's format, in which each operation ends before the next one starts."""
    with path.open("w") as file:
        for n, (f, key, value, output) in enumerate(steps):
            common = {":process": n % CLIENTS, ":f": f":{f}"}
            common |= {} if key is None else {":key": key}
            for time, (kind, item) in enumerate([(":invoke", value), (":ok", output)], 2 * n):
                event = {":index": time, ":time": time, ":type": kind, **common, ":value": item}
                print(edn.write_one(event), file=file)


def measure(path: Path, name: str) -> tuple[str, str]:
    """Check a history in a new process, and return its CPU time and its peak memory."""
    gong = Path(sys.executable).with_name("gong")
    before = os.times()
    done = subprocess.run(  # noqa: S603 - it runs gong
        [gong, "check", path, "--json", "--model", name.partition(":")[0]],
        stdout=subprocess.PIPE,
        check=True,
    )
    seconds = sum(os.times()[2:4]) - sum(before[2:4])
    return f"{seconds:.1f} s", f"{msgspec.json.decode(done.stdout)['peak_rss_mb']:,.0f} MB"


def main() -> None:
    """Print a table with one row for each model."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--operations", type=int, default=1_000_000)
    parser.add_argument("--edn", action="store_true")
    parser.add_argument("models", nargs="*", default=[*HISTORIES])
    add_write_option(parser, "History")
    arguments = parser.parse_args()
    if unknown := [name for name in arguments.models if name not in HISTORIES]:
        parser.error(f"there is no history for {unknown[0]!r}; expected {', '.join(HISTORIES)}")
    print(table := table_head(["History", "CPU time", "Peak memory"]))
    with tempfile.TemporaryDirectory() as directory:
        path = Path(directory) / "history"
        for name in arguments.models:
            (write_edn if arguments.edn else write)(path, HISTORIES[name](arguments.operations))
            print(row := table_row([f"`{name}`", *measure(path, name)]), flush=True)
            table += f"\n{row}"
    if arguments.write:
        write_table(arguments.write, table)


if __name__ == "__main__":
    main()
