"""Time each command, format, kind of model and Python call, and list the slowest first.

    python -m benchmarks.interfaces [--size 1000 ...] [--only REGEX] [--seed N] [--now COMMIT] [--against COMMIT]

A time is the CPU time of a whole process. The *floor* is the time that Python needs to decode the row's history with
`json`. *Growth* is the factor for a tenfold input, between the last two sizes that ran. It leaves out the start of the
process, which is the row's time for a valid history of 100 operations. A row skips the sizes at which linear growth would
take it past `--longest`. A row that reads no history runs at the first size only.

The commit `--now`, by default HEAD, is installed from a wheel into `build/against`, because an editable installation hides
some costs. `--against` installs an earlier commit too, and runs it on the same files. Both also take the path of a Python
interpreter that has gong and pytest, such as `.venv/bin/python` for changes that are not committed. A cell says so if a command reaches the limit, or ends with an unexpected status.
"""

import argparse
import gc
import math
import os
import re
import resource
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator, Sequence
from functools import cache, partial
from pathlib import Path
from typing import Final, NamedTuple

import click
from msgspec.structs import replace

from benchmarks.built_in_models import grid_histories, models, transactions
from benchmarks.custom_models.plain_histories import write
from benchmarks.everyday import classes, histories, steps
from benchmarks.tables import add_write_option, format_table, write_table
from gong.harness.cli import group
from gong.history import Operation
from gong.history.formats.saving import save

_TITLE: Final = "Interface"
_REPOSITORY: Final = Path(__file__).resolve().parent.parent
_SIZES: Final = (1_000, 10_000, 100_000, 1_000_000)

_TINY: Final = 100
"""With so few operations, a command's time is that of its start."""

_NOISE_S: Final = 0.02
"""Two starts of one command differ by about this much, so a shorter time after the start gives no growth."""

_SHORT_S: Final = 0.4
"""A command that takes less runs twice, and the shorter time counts."""

_WARM_UP: Final = 1_000
"""A first run on so many operations compiles the modules that a command imports."""

_FLOOR: Final = "import json, sys; [json.loads(line) for line in open(sys.argv[1])]"
_LOAD: Final = "import gong, sys; history = gong.load(sys.argv[1]); "
_RECORD: Final = """
import gong, sys
from collections import UserDict
calls = {
    "__setitem__": gong.Call("put", key=lambda k, v: k, value=lambda k, v: v),
    "get": gong.Call("get", key=lambda k: k, value=lambda k: None),
}
recording = gong.record(UserDict(), calls)
for number in range(sum(1 for _ in open(sys.argv[1])) // 2):
    recording.object[number % 50] = number
    recording.object.get(number % 50)
"""
_STORE: Final = """
import gong, sys
class Store:
    def __init__(self): self.data = dict()
    def put(self, name, value): self.data[name] = value
    def get(self, name): return self.data.get(name)
def recorded(calls):
    recording = gong.record(Store(), Store)
    for number in range(calls // 2):
        recording.object.put(number % 50, number)
        recording.object.get(number % 47)
    return recording
"""
_RECORD_CLASS: Final = f"{_STORE}recording = recorded(sum(1 for _ in open(sys.argv[1])))\n"
_TEST: Final = f"{_STORE}def test(): gong.assert_linearizable(recorded(2), gong.model_of(Store))\n"

_INITIAL: Final = 7
"""No operation of a register with few values writes this one."""

_Write = Callable[[Path, int, int, bool], None]
"""Writes JSON lines to a path, given the size, the seed, and whether the history has a violation."""


class Row(NamedTuple):
    """One interface. In its commands, `{}` is the path of the history without the extension."""

    name: str
    history: str
    """A key of `_HISTORIES`."""
    command: Sequence[str]
    """The arguments of Python."""
    before: Sequence[str] = ()
    """A command that prepares a file, and is not timed."""
    has_verdict: bool = True
    """Whether its status is 1 for a violation. Otherwise only the valid history is used."""
    accepted: Sequence[str] = ()
    """Flags that accept a doubt. An earlier commit may not know them, and runs without."""
    reads_history: bool = True


class Measured(NamedTuple):
    """What one process has used."""

    status: int
    cpu_s: float
    peak_mb: float


def _of_grid(model: str, path: Path, size: int, seed: int, is_wrong: bool) -> None:
    # The grid derives its seed from the cell.
    flaw = "altered" if is_wrong else "valid"
    cell = grid_histories.Cell(model, 20, size + seed, "distinct", 0.0 if is_wrong else 0.02, flaw)
    write(grid_histories.history_of(cell, 50 if model in ("kv", "register") else None), path)


def _from_initial(model: str, path: Path, size: int, seed: int, is_wrong: bool) -> None:
    """Write the history of one register or counter that begins with `_INITIAL`."""

    def shifted(one: Operation) -> Operation:
        if one.f != "read" or (model == "register" and one.output is not None):
            return one
        return replace(one, output=(one.output or 0) + _INITIAL)

    cell = grid_histories.Cell(
        model, 5, size + seed, "few", 0.0, "altered" if is_wrong else "valid"
    )
    write([*map(shifted, grid_histories.history_of(cell, 1))], path)


def _of_workload(model: str, path: Path, size: int, seed: int, is_wrong: bool) -> None:
    save(path, models.history_of(model, size + seed, loses_write=is_wrong))


def _of_class(kind: type, path: Path, size: int, seed: int, is_wrong: bool) -> None:
    case = next(one for one in histories.CASES if one.kind is kind)._replace(operations=size)
    write(histories.history_of(case, "late" if is_wrong else "none", seed), path)


def _of_transactions(path: Path, size: int, seed: int, is_wrong: bool) -> None:
    setting = "one-stale-read" if is_wrong else "serializable"
    made = transactions.steps_of(setting, size + seed, has_lists=True)
    transactions.write_once(path, transactions.lines_of(made, "jsonl"))


_HISTORIES: Final[dict[str, _Write]] = {
    **{name: partial(_of_grid, name) for name in grid_histories.OBJECTS},
    **{name: partial(_of_workload, name) for name in models.MODELS},
    **{kind.__name__: partial(_of_class, kind) for kind in (classes.Map, classes.Register)},
    **{f"{name} initial": partial(_from_initial, name) for name in ("register", "counter")},
    "txn-list-append": _of_transactions,
}


def _gong(words: str, *more: str) -> list[str]:
    return ["-m", "gong", *words.split(), *more]


def rows() -> Iterator[Row]:
    """Yield all interfaces."""
    for name in (*grid_histories.OBJECTS, *models.MODELS, "txn-list-append"):
        # The grid's lock without sessions is a semaphore, which any process may release.
        accepted = ("--known-failure", "foreign release") if name == "mutex" else ()
        command = _gong("check {}.jsonl --model", name.split()[0])
        yield Row(f"model {name}", name, command, accepted=accepted)
    for form, module, name in (
        ("class", classes, "Map"),
        ("class", classes, "Register"),
        ("step", steps, "Register"),
    ):
        model = f"{module.__file__}:{name}"
        yield Row(f"{form} {name}", name, _gong("check {}.jsonl --model", model))
    for model in ("register", "txn-list-append"):
        yield from _commands(model)
    fields = "--field f=f --field value=value --field call=call --field return=return"
    yield Row("check --field", "register", _gong(f"check {{}}.jsonl --model register {fields}"))
    for model in ("register", "counter"):
        command = _gong(f"check {{}}.jsonl --model {model} --initial {_INITIAL}")
        yield Row(f"check --initial, {model}", f"{model} initial", command)
    yield from _calls()
    yield from _starts()


def _calls() -> Iterator[Row]:
    model = "gong.checker.find_model('register')"
    check_class = "assert gong.check(recording, gong.model_of(Store))"
    store = "gong.checker.find_model('kv')"
    for name, program, has_verdict in (
        ("gong.load", _LOAD, False),
        ("gong.check", f"{_LOAD}sys.exit(not gong.check(history, {model}))", True),
        ("gong.assert_linearizable", f"{_LOAD}gong.assert_linearizable(history, {model})", True),
        ("gong.record", _RECORD, False),
        ("gong.record, gong.check", f"{_RECORD}assert gong.check(recording, {store})", False),
        ("gong.record, class", _RECORD_CLASS, False),
        ("gong.record, gong.check, class", f"{_RECORD_CLASS}{check_class}", False),
    ):
        yield Row(
            name, "register", ["-c", f"import gong.checker\n{program}", "{}.jsonl"], (), has_verdict
        )


def _starts() -> Iterator[Row]:
    """Yield the rows whose time is that of their start."""
    start = partial(Row, history="register", has_verdict=False, reads_history=False)
    commands = group.list_commands(click.Context(group))
    for words in (*(f"{name} -h" for name in commands), "kv get -h", "list models"):
        yield start(words, command=_gong(words))
    # Without new bytecode, each run is like the first one after the installation.
    pytest = ["-B", "-m", "pytest", "-p", "no:cacheprovider", "-c", os.devnull, "--noconftest"]
    before = ["-c", f"open('test_store.py', 'w').write({_TEST!r})"]
    yield start("pytest, fresh wheel", command=[*pytest, "test_store.py"], before=before)


def _commands(model: str) -> Iterator[Row]:
    check = f"check {{}}.jsonl --model {model}"
    certify = _gong(f"{check} --certificate {{}}.proof")
    yield Row(f"check --certificate, {model}", model, certify)
    yield Row(f"check --html, {model}", model, _gong(f"{check} --html {{}}.html"))
    unchecked = partial(Row, history=model, has_verdict=False)
    yield unchecked(f"verify, {model}", command=_gong("verify {}.jsonl {}.proof"), before=certify)
    yield unchecked(f"report, {model}", command=_gong(f"report {{}}.jsonl --model {model}"))
    yield unchecked(f"stats, {model}", command=_gong("stats {}.jsonl"))
    for extension in ("edn", "cbor"):
        convert = _gong(f"convert {{}}.jsonl {{}}.{extension} --lossy")
        back = _gong(f"convert {{}}.{extension} {{}}.back.jsonl --lossy")
        read = _gong(f"check {{}}.{extension} --model {model}")
        yield Row(f"check {extension}, {model}", model, read, convert)
        yield unchecked(f"convert to {extension}, {model}", command=convert)
        yield unchecked(f"convert from {extension}, {model}", command=back, before=convert)


def measure(python: str, command: Sequence[str], stem: Path, limit_s: int) -> Measured:
    """Run Python in the folder of a history, where it cannot import the checkout by accident."""
    words = [python, *(word.replace("{}", stem.name) for word in command)]
    # The peak memory of a child starts at that of its parent, so a small process stands between the two.
    measuring = (
        "import os, subprocess as s, sys; "
        "child = s.Popen(sys.argv[1:], stdout=s.DEVNULL, stderr=s.DEVNULL); "
        "_, status, used = os.wait4(child.pid, 0); "
        "print(os.waitstatus_to_exitcode(status), used.ru_utime + used.ru_stime, used.ru_maxrss)"
    )
    printed = subprocess.check_output(  # noqa: S603 - the user's choice
        [sys.executable, "-S", "-c", measuring, *words],
        cwd=stem.parent,
        env=os.environ | {"XDG_STATE_HOME": str(stem.parent), "PYTHONDONTWRITEBYTECODE": ""},
        preexec_fn=partial(resource.setrlimit, resource.RLIMIT_CPU, (limit_s, limit_s)),
    )
    status, cpu_s, peak_kb = printed.split()
    return Measured(int(status), float(cpu_s), int(peak_kb) / 1024)


def python_of(against: str) -> str:
    """Return the interpreter of a commit, which is installed when it is first needed."""
    if Path(against).is_file():
        return str(Path(against).absolute())
    git = ["git", "-C", str(_REPOSITORY)]
    asked = [*git, "rev-parse", "--verify", f"{against}^{{commit}}"]
    commit = subprocess.check_output(asked, text=True).strip()  # noqa: S603 - the user's choice
    folder = _REPOSITORY / "build" / "against" / commit
    python, done = str(folder / "bin" / "python"), folder / "installed"
    if not done.exists():
        with tempfile.TemporaryDirectory(prefix="against-") as source:
            for command in (
                [*git, "archive", "--output", f"{source}/source.tar", commit],
                ["tar", "-xf", f"{source}/source.tar", "-C", source],
                [sys.executable, "-m", "venv", str(folder)],
                [python, "-m", "pip", "install", "--quiet", source, "pytest"],
            ):
                subprocess.run(command, check=True)  # noqa: S603 - the user's choice
        done.touch()
    return python


class _Bench:
    def __init__(self, folder: Path, options: argparse.Namespace) -> None:
        self._folder, self._options = folder.absolute(), options
        self._folder.mkdir(parents=True, exist_ok=True)
        self._now = python_of(options.now)
        self._earlier = options.against and python_of(options.against)
        self._floor = cache(self._floor_of)

    def _history(self, name: str, size: int, *, is_wrong: bool) -> Path:
        """Return the path of a history without its extension, and write the history if it is missing."""
        seed = self._options.seed
        stem = self._folder / f"{name.replace(' ', '-')}-{size}-{seed}-{is_wrong}"
        if not stem.with_suffix(".jsonl").exists():
            unfinished = stem.with_suffix(".unfinished.jsonl")
            _HISTORIES[name](unfinished, size, seed, is_wrong)
            unfinished.rename(stem.with_suffix(".jsonl"))
            gc.collect()
        return stem

    def _floor_of(self, stem: Path) -> float:
        return self._measure(sys.executable, ["-c", _FLOOR, "{}.jsonl"], stem).cpu_s

    def _measure(self, python: str, command: Sequence[str], stem: Path) -> Measured:
        return measure(python, command, stem, self._options.limit)

    def _run(self, python: str, row: Row, stem: Path, *, is_timed: bool = True) -> Measured:
        if row.before:
            self._measure(python, row.before, stem)
        accepted = row.accepted if python == self._now else ()
        run = partial(self._measure, python, [*row.command, *accepted], stem)
        first = run()
        if not is_timed or first.cpu_s > _SHORT_S:
            return first
        return min(first, run(), key=lambda one: one.cpu_s)

    def cells(self, row: Row, *, is_wrong: bool) -> tuple[float, list[str]]:
        """Return the ratio to the floor at the largest size that ran, and the row of the table."""
        stem = self._history(row.history, _WARM_UP, is_wrong=is_wrong)
        for python in filter(None, (self._now, self._earlier)):
            self._run(python, row, stem, is_timed=False)
        tiny = self._history(row.history, _TINY, is_wrong=False)
        start_s = self._run(self._now, row, tiny).cpu_s
        found: dict[int, Measured] = {}
        for size in self._options.size[: None if row.reads_history else 1]:
            if len(found) > 1 and _expected_s(found, start_s, size) > self._options.longest:
                break
            stem = self._history(row.history, size, is_wrong=is_wrong)
            found[size] = self._run(self._now, row, stem)
        last = found[max(found)]
        ratio = last.cpu_s / self._floor(stem)
        cells = [f"{row.name}, violation" if is_wrong else row.name]
        cells += [_cell(one, is_wrong=is_wrong) for one in found.values()]
        cells += ["skipped" if row.reads_history else ""] * (len(self._options.size) - len(found))
        cells += [f"{ratio:.1f}", _growth(found, start_s), f"{last.peak_mb:,.0f} MB"]
        if self._earlier:
            earlier = self._run(self._earlier, row, stem)
            cells += [_cell(earlier, is_wrong=is_wrong), f"{last.cpu_s / earlier.cpu_s:.2f}"]
        return ratio, cells


def _expected_s(found: dict[int, Measured], start_s: float, size: int) -> float:
    """Return the time for `size` if it grows linearly from the largest size so far."""
    largest = max(found)
    return start_s + (found[largest].cpu_s - start_s) * size / largest


def _growth(found: dict[int, Measured], start_s: float) -> str:
    if len(found) == 1:
        return ""
    smaller, larger = list(found)[-2:]
    if found[smaller].status != found[larger].status:  # an injected bug may leave no trace
        return ""
    before_s, after_s = found[smaller].cpu_s - start_s, found[larger].cpu_s - start_s
    if min(before_s, after_s) < _NOISE_S:
        return ""
    return f"{(after_s / before_s) ** (1 / math.log10(larger / smaller)):.1f}"


def _cell(found: Measured, *, is_wrong: bool) -> str:
    if found.status < 0:
        return "limit"
    return f"{found.cpu_s:.2f}" + ("" if found.status == is_wrong else f" (status {found.status})")


def main() -> None:
    """Print each row to stderr when it is measured, and at last the sorted table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--size", type=int, nargs="+", default=_SIZES)
    parser.add_argument("--only", default="", metavar="REGEX", help="the names of the rows")
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--limit", type=int, default=120, help="CPU seconds for each command")
    parser.add_argument("--longest", type=int, default=30, help="expected CPU seconds of a size")
    parser.add_argument("--keep", type=Path, metavar="FOLDER", help="for reusing the histories")
    parser.add_argument("--now", default="HEAD", metavar="COMMIT")
    parser.add_argument("--against", metavar="COMMIT")
    add_write_option(parser, _TITLE)
    options = parser.parse_args()
    options.size = sorted(set(options.size))
    columns = [_TITLE, *(f"{size:,}" for size in options.size), "Floors", "Growth", "Memory"]
    columns += ["Earlier", "Now / earlier"] if options.against else []
    results = []
    gc.disable()  # collections would take most of the time in which a large history is generated
    with tempfile.TemporaryDirectory(prefix="interfaces-") as folder:
        bench = _Bench(options.keep or Path(folder), options)
        for row in rows():
            for is_wrong in (False, True) if row.has_verdict else (False,):
                if re.search(options.only, f"{row.name}, violation" if is_wrong else row.name):
                    results.append(bench.cells(row, is_wrong=is_wrong))
                    print(*results[-1][1], sep="  ", file=sys.stderr, flush=True)
    table = format_table(columns, [cells for _, cells in sorted(results, reverse=True)])
    print(table)
    if options.write:
        write_table(options.write, table)


if __name__ == "__main__":
    main()
