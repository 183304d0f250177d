"""Data outside the instance survives restarts, and can be moved into it. Each start is a process."""

import subprocess
import sys
import textwrap
from random import Random

import pytest

from gong.harness.cluster.network.ports import free_ports
from tests.support.processes import TIMEOUT_S

pytestmark = pytest.mark.process

PROGRAM = """
import os, time
import gong
from gong.node.replicated import Snapshots

{source}

def until(condition):
    while not condition():
        time.sleep(0.01)

def kill():
    os._exit(0)

with gong.open_replicated(
    Sizes, {{1: "127.0.0.1:{port}"}}, me=1, directory="data", timeout_s={timeout_s}, {options}
) as replica:
    sizes = replica.object
{block}
"""

OUTSIDE = """
SIZES = {}

class Sizes:
    def add(self, name, text):
        SIZES[name] = len(text)

    @gong.read_only
    def total(self):
        return sum(SIZES.values())
"""

INSIDE = OUTSIDE.replace("SIZES = {}", "").replace("SIZES", "self.sizes")
INSIDE += """
    def __init__(self):
        self.sizes = {}
"""

MOVING = OUTSIDE.replace("SIZES[", "self.sizes[").replace("SIZES.", "self.sizes.")
MOVING += """
    sizes = SIZES

    def move(self):
        self.sizes = dict(self.sizes)
        SIZES.clear()
"""

IN_DATABASE = """
import sqlite3
DB = sqlite3.connect(":memory:", check_same_thread=False)
DB.execute("create table sizes (name, size)")

class Sizes:
    def add(self, name, text):
        DB.execute("insert into sizes values (?, ?)", (name, len(text)))

    @gong.read_only
    def total(self):
        return DB.execute("select sum(size) from sizes").fetchone()[0]

    def move(self):
        self.sizes = dict(DB.execute("select * from sizes"))
"""

PRINT_ALARM = "until(lambda: replica.alarm)", "print(replica.alarm)"
ADD = "for name in range(30): sizes.add(name, 'xx')"
TOTAL = "print(sizes.total())"
OFTEN = "snapshots=Snapshots(slots=5, slots_kept=1)"


@pytest.fixture
def run(tmp_path):
    """Return a function that runs a member, and returns its output or else its error."""
    (port,) = free_ports(1, Random())

    def member(source, *lines, options=""):
        block = textwrap.indent("\n".join(lines), "    ")
        program = PROGRAM.format(
            source=source, port=port, timeout_s=TIMEOUT_S, options=options, block=block
        )
        (tmp_path / "app.py").write_text(program)
        command = [sys.executable, "-u", "app.py"]
        done = subprocess.run(
            command, cwd=tmp_path, capture_output=True, text=True, timeout=TIMEOUT_S, check=False
        )
        return (done.stderr if done.returncode else done.stdout).strip()

    return member


def test_data_in_a_variable_survives_and_moves_into_the_instance(run):
    alarm = run(OUTSIDE, ADD, *PRINT_ALARM, options=OFTEN)
    assert "the variable __main__.SIZES has changed" in alarm
    assert "ClassMismatch" in run(INSIDE, TOTAL)
    move = "sizes.move()", "until(lambda: not replica.alarm)", "sizes.add('new', 'x')"
    assert run(MOVING, *move, TOTAL, options="release=1") == "61"
    assert run(INSIDE, TOTAL, options="release=2") == "61"


def test_data_in_a_database_survives_and_moves_into_the_instance(run):
    assert "sqlite3.Connection" in run(IN_DATABASE, ADD, *PRINT_ALARM, options=OFTEN)
    assert run(IN_DATABASE, TOTAL, "sizes.move()", options="release=1") == "60"
    assert run(IN_DATABASE, "replica.backup('b.gong')", options='release=1, caches=["DB"]') == ""
    assert run(INSIDE, TOTAL, options="release=2") == "60"


@pytest.mark.parametrize("source", [OUTSIDE, INSIDE], ids=["variable", "instance"])
def test_after_a_kill_only_a_replay_with_the_same_effect_starts(run, source):
    # The first calls are the same with both classes, and no result shows the difference.
    assert run(source, ADD, "sizes.add('last', 'a b')", "kill()") == ""
    refusal = run(source.replace("len(text)", "len(text.replace(' ', ''))"), TOTAL)
    assert "ClassMismatch" in refusal
    assert "than before the restart" in refusal
    assert run(source.replace("len(text)", "sum(1 for _ in text)"), TOTAL) == "63"


def test_a_cache_that_reads_fill_does_not_prevent_a_restart(run):
    source = OUTSIDE.replace("return sum", "SIZES[object] = 0\n        return sum")
    assert run(source, ADD, TOTAL, "sizes.add('last', 'x')", "kill()") == "60"
    assert run(source, TOTAL) == "61"


def test_a_counter_that_differs_in_the_replay_can_be_declared(run):
    source = "LAST = {}" + INSIDE.replace("len(text)", "len(text); LAST[name] = os.getpid()")
    assert run(source, ADD, "kill()") == ""
    assert 'caches=["LAST"]' in run(source, TOTAL)
    backup = "replica.backup('saved.gong')"
    assert run(source, backup, TOTAL, options='caches=["LAST"]') == "60"


def test_a_new_method_can_remove_a_value_that_cannot_be_encoded(run):
    source = INSIDE.replace("len(text)", "len(text); self.callback = lambda: None")
    assert run(source, ADD, "until(lambda: replica.alarm)", options="release=1") == ""
    repaired = source + "    def repair(self): del self.callback"
    repair = "sizes.repair()", "until(lambda: not replica.alarm)"
    assert run(repaired, *repair, options="release=1") == ""
    assert run(INSIDE, TOTAL, options="release=2") == "60"
