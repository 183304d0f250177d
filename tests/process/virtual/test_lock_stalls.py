"""Races whose windows contain no system call are found through stalls at locks."""

import platform
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import gong
from gong.harness.loading.jobs import prepare
from gong.harness.run.launch import perform
from gong.harness.virtual.supervisor import why_not
from gong.history import load
from tests.support.needed import is_missing
from tests.support.paths import ROOT

pytestmark = [
    pytest.mark.process,
    pytest.mark.skipif(platform.machine() != "x86_64", reason="only x86-64 has breakpoints"),
]

SOURCES = Path(__file__).with_name("lock_races")
NATIVE = ROOT / "harness" / "virtual" / "native"
COMPILERS = {
    "mutex": "gcc -O2 -pthread counter.c",
    "rwlock": "gcc -O2 -pthread -static -DRWLOCK counter.c",
    "no lock": "gcc -O2 -pthread -DNO_LOCK counter.c",
    "c++": "g++ -std=c++17 -pthread counter.cpp",
    "rust": "rustc -O counter.rs",
    "go": "go build -ldflags=-s counter.go",
}
PACKAGES = {"go": "golang-go"}


@pytest.fixture(autouse=True)
def _needs_the_supervisor():
    if problem := why_not():
        is_missing(problem)


def program_of(kind, directory):
    if kind == "python":
        return [sys.executable, "-IS", str(SOURCES / "counter.py")]
    compiler, *options, source = COMPILERS[kind].split()
    if not shutil.which(compiler):
        is_missing(f"{compiler} is missing: install the package {PACKAGES.get(compiler, compiler)}")
    program = directory / "counter"
    subprocess.run([compiler, *options, "-o", program, SOURCES / source], check=True)
    return [str(program)]


class Memory(dict):
    def put(self, key, value):
        self[key] = value

    def txn(self, steps):
        for step in steps:
            function, key, value = step
            if function == "r":
                step[2] = list(self.get(("list", key), []))
            else:
                self.setdefault(("list", key), []).append(value)
        return steps


STORE = Memory()


class Counting(gong.System):
    """The program checks itself, so the clients need not reach it."""

    nodes = 1

    def __init__(self, words):
        self.words = words

    def command(self, node):
        return self.words

    def is_healthy(self, node):
        return True

    def client(self, node):
        return STORE


def stalled(words):
    return gong.Test(
        Counting(words),
        "register",
        ["stall-locks"],
        clients=2,
        keys=1,
        rate=20,
        time_limit_s=3,
        seed=1,
        virtual_time=True,
    )


@pytest.mark.parametrize("kind", ["python", *COMPILERS])
def test_a_race_is_found_and_named_and_its_correct_twin_passes(kind, tmp_path):
    program = program_of(kind, tmp_path)
    racy = stalled([*program, "racy"])
    failed = gong.run(racy, out=tmp_path)
    assert failed.outcome == "failed"
    texts = [each["text"] for each in failed.result["findings"]]
    (ended,) = [text for text in texts if text.startswith("n1 exited unexpectedly with status 1")]
    assert ended.endswith("an update was lost")  # both threads may have said so
    (note,) = [text for text in texts if "had last stalled" in text]
    place = r"counter\.py:(13|18)" if kind == "python" else r"counter\+0x\w+"
    assert re.search(rf"(load|store)_counter \({place}\), called from", note), note

    again = gong.run(racy, replay=failed.path, out=tmp_path)
    assert (again.outcome, again.result["virtual_time"]["replay"]) == ("failed", "identical")
    assert gong.run(stalled([*program, "safe"]), out=tmp_path).outcome == "passed"


class Shop(gong.StackClient):
    def order(self, number):
        self.api.post(f"/{number}")

    def charges(self):
        return self.api.get("/").json()


def order_thrice(context):
    return gong.Request("order", value=context.serial // 3)


def stalled_shop(variant):
    words = [sys.executable, "-IS", str(SOURCES / "orders.py"), variant, "{data}", "{host}"]
    stack = gong.Stack(api=gong.Service(words, port=True), client=Shop, settle_s=0.5)
    orders = gong.Workload(order_thrice, invariants=gong.exactly_once("order", "charges"))
    return gong.Test(
        stack, orders, ["stall-locks"], rate=50, time_limit_s=10, seed=1, virtual_time=True
    )


def test_a_race_in_a_service_of_a_stack_is_found_and_its_correct_twin_passes(tmp_path):
    failed = gong.run(stalled_shop("racy"), out=tmp_path)
    assert failed.outcome == "failed"
    assert "Duplicate effect" in str(failed.result)
    assert "in is_charged (orders.py:" in str(failed.result)
    assert gong.run(stalled_shop("safe"), out=tmp_path).outcome == "passed"


def test_a_run_can_have_transactions_that_read_all_keys(tmp_path):
    test = gong.Test(Counting(["sleep", "100"]), "txn-list-append", [], clients=1, keys=6, rate=100)
    options = {"out": tmp_path, "time_limit_s": 2, "virtual_time": False, "seed": 1}
    directory, _ = perform(prepare(options | {"read_all_share": 0.5}, test=test))
    steps = [operation.value for operation in load(directory.path / "history.jsonl").operations]
    wide = [each for each in steps if len({key for _, key, _ in each}) == 6]
    assert 2 < len(wide) < len(steps)  # up to two of them may be final reads
    assert {function for each in wide for function, _, _ in each} == {"r"}


BUSY = """
import threading, time
lock, latest = threading.Lock(), [time.monotonic()] * 8
def work(number):
    while True:
        for _ in range(3):
            with lock:
                latest[number] = time.monotonic()
        threading.Event().wait(0.01)
for number in range(8):
    threading.Thread(target=work, args=[number]).start()
began = time.monotonic()
while True:
    time.sleep(0.1)
    print(min(latest) - began, flush=True)
"""
"""Eight threads wait with timeouts between their locks. The log says how far all have come."""


def test_each_stalled_thread_goes_on(tmp_path):
    test = stalled([sys.executable, "-IS", "-c", BUSY])
    run = gong.run(test, out=tmp_path, time_limit_s=5)
    assert run.outcome == "passed"
    # A thread may wait for a second behind the others, each of which stalls with the lock.
    assert float((run.path / "logs/n1.log").read_text().split()[-1]) > 3


def test_breakpoints_go_only_on_the_atomic_instructions_that_objdump_shows(tmp_path):
    """A breakpoint within an instruction, or in a table, would corrupt a correct program."""
    if not shutil.which("objdump"):
        is_missing("objdump is missing: install the package binutils")
    (program,) = program_of("rwlock", tmp_path)  # it includes the vector code of the C library
    options = ["-std=c++20", "-ffunction-sections", "-Wl,--gc-sections", f"-I{NATIVE}"]
    printer = tmp_path / "print_atomics"
    subprocess.run(["g++", *options, SOURCES / "print_atomics.cpp", "-o", printer], check=True)
    found = subprocess.check_output([printer, program], text=True).split()
    code = subprocess.check_output(["objdump", "-d", "--no-show-raw-insn", program], text=True)
    expected = re.findall(r"^ *(\w+):\s+(?:lock |xchg .*[(:])", code, re.MULTILINE)
    assert len(found) > 100
    assert sorted(found) == sorted(expected)
