"""The supervisor's processor: spinning threads, trapped instructions and random streams."""

import json
import os
import platform
import shutil
import subprocess
from pathlib import Path

import pytest

from gong.harness.virtual import supervisor
from tests.support.compiled import compiled
from tests.support.needed import is_missing

pytestmark = pytest.mark.process
needs_aarch64 = pytest.mark.skipif(platform.machine() != "aarch64", reason="needs aarch64")


def has_feature(name):
    return name in Path("/proc/cpuinfo").read_text().split()


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    source = Path(__file__).with_name("virtual_processor.c")
    return compiled(source, tmp_path_factory.mktemp("built") / "processor")


@pytest.fixture
def supervise(tmp_path):
    """A function that runs a shell script, and returns its output and the supervisor's report."""
    if problem := supervisor.why_not():
        is_missing(problem)

    def run(script, *options):
        report = tmp_path / "report"
        words = [os.environ.get("GONG_SUPERVISOR") or supervisor.program(), *options]
        words += [f"--report={report}", "--date=1800000000", "--", "/bin/sh", "-c", script]
        done = subprocess.run(words, capture_output=True, text=True, timeout=300, check=False)
        assert done.returncode == 0, done.stderr + report.read_text()
        return done.stdout, json.loads(report.read_text())

    return run


@pytest.mark.parametrize("loop", ["flag", "mutex"])
def test_a_loop_that_only_waits_is_preempted_at_the_same_place(supervise, program, loop):
    if (loop, platform.machine()) == ("mutex", "aarch64") and not has_feature("atomics"):
        pytest.skip("a mutex needs exclusive stores on this processor")
    (printed, first), (_, second) = (supervise(f"exec {program} {loop}") for _ in range(2))
    assert printed == "handled blocked\n"
    assert first["preempted"] == [f"process 2 (processor {loop})"]
    assert first["digest"] == second["digest"]


@pytest.mark.parametrize("loop", ["counter", "unwatched_call"])
def test_any_other_loop_is_preempted_when_the_patience_ends(supervise, program, loop):
    printed, report = supervise(f"exec {program} {loop}", "--patience=1")
    assert printed == "handled blocked\n"
    assert report["preempted"] == [f"process 2 (processor {loop})"]


def test_a_computation_is_not_preempted(supervise, program):
    printed, report = supervise(f"exec {program} computation")
    assert (printed, report["preempted"]) == ("handled blocked\n", [])
    assert report["digest"] == supervise(f"exec {program} nothing")[1]["digest"]


def test_a_program_can_time_short_loops_as_dotnet_does(supervise, program):
    assert supervise(f"{program} calibrate")[0] == "calibrated\n"


def test_a_server_in_an_endless_loop_can_be_killed(supervise):
    printed, _ = supervise(
        "while :; do :; done & sleep 0.1; kill -9 $!; wait $!; echo $?", "--patience=1"
    )
    assert printed == "137\n"


def test_a_trapped_instruction_leaves_the_action_of_sigsegv_alone(supervise, program):
    assert supervise(f"{program} instructions")[0] == "ignored unblocked\nhandled blocked\n"


def test_the_counter_shows_virtual_time_unless_the_report_says_otherwise(supervise, program):
    (first, report), (again, _) = (supervise(f"{program} hour") for _ in range(2))
    assert first.startswith("3600 ") == (first == again) == report["traps_counter"]


@pytest.mark.usefixtures("supervise")
def test_a_snapshot_keeps_the_registers_and_the_return_addresses(program, tmp_path):
    with (tmp_path / "snapshot").open("w+b") as file, (tmp_path / "output").open("wb") as output:
        for seed, option in enumerate(("save", "restore")):
            descriptors = {"output": output.fileno(), option: file.fileno()}
            assert supervisor.start([program, "snapshot"], seed=seed, **descriptors).wait() == 0
    assert (tmp_path / "output").read_text() == "2.5 7\n"


@needs_aarch64
def test_programs_are_not_offered_the_random_numbers_of_an_arm_processor(supervise, program):
    if not has_feature("rng"):
        pytest.skip("this processor has no random numbers")
    assert subprocess.check_output([program, "has_rndr"]) == b"1\n"
    assert supervise(f"{program} has_rndr")[0] == "0\n"


@needs_aarch64
def test_a_computation_with_exclusive_stores_is_not_preempted(supervise, program):
    assert supervise(f"exec {program} exclusive", "--patience=200")[1]["preempted"] == []


def test_every_way_to_count_the_processors_gives_one(supervise):
    script = """nproc; nproc --all; getconf _NPROCESSORS_ONLN; grep -c ^processor /proc/cpuinfo
        ls -d /sys/devices/system/cpu/cpu[0-9]* | wc -l"""
    assert supervise(script)[0].split() == ["1"] * 5


def test_a_nodes_random_numbers_and_delays_do_not_depend_on_other_nodes(supervise, program):
    def draws(*nodes):
        script = "; ".join(f"GONG_NODE={node} {program} draw" for node in nodes)
        return supervise(script)[0].splitlines()

    alone, mixed = draws("n1", "n1"), draws("n2", "n1", "n3", "n1")
    assert mixed[1::2] == alone
    assert len(set(mixed)) == 4


def test_the_seed_decides_the_random_device_of_cpp(supervise, tmp_path):
    compiler = shutil.which("c++") or is_missing("apt install g++")
    source = (
        '#include <cstdio>\n#include <random>\nint main() { printf("%u", std::random_device()()); }'
    )
    words = [compiler, "-xc++", "-", "-o", tmp_path / "draw"]
    subprocess.run(words, input=source, text=True, check=True)
    first, again, other = (supervise(tmp_path / "draw", f"--seed={seed}")[0] for seed in (1, 1, 2))
    assert first == again != other
