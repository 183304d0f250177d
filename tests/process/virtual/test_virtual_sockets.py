"""Under the supervisor, sockets behave as on Linux, but without its timers and its randomness."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from gong.harness.virtual import supervisor
from tests.support.needed import is_missing

pytestmark = pytest.mark.process

PROGRAMS = Path(__file__).with_name("virtual_sockets.py")


def output(*words):
    done = subprocess.run(words, capture_output=True, text=True, timeout=120, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    return done.stdout.splitlines()


def supervised(*arguments, seed=1):
    if problem := supervisor.why_not():
        is_missing(problem)
    program = os.environ.get("GONG_SUPERVISOR") or supervisor.program()
    return output(program, f"--seed={seed}", "--", sys.executable, *arguments)


@pytest.mark.parametrize("name", ["read_back", "waits"])
def test_options_and_flags_have_the_results_of_the_real_kernel(name):
    assert supervised("-S", PROGRAMS, name) == output(sys.executable, "-S", PROGRAMS, name) != []


def test_no_option_or_flag_makes_a_transfer_wait_for_real_time():
    assert supervised("-S", PROGRAMS, "transfers") == ["done"]


def test_no_window_probe_delivers_data_at_a_moment_of_real_time():
    assert supervised("-S", PROGRAMS, "full_windows") == ["0"]


def test_a_packet_is_stamped_with_the_virtual_time_of_its_arrival():
    assert supervised("-S", PROGRAMS, "timestamps") == ["60.5"] * 13


def test_the_seed_makes_the_choices_of_the_kernel():
    first, again, other = (supervised("-S", PROGRAMS, "choices", seed=seed) for seed in (1, 1, 2))
    assert first == again
    for receivers, other_receivers in zip(first[:2], other[:2], strict=True):
        assert set(receivers) == {"0", "1", "2"}
        assert receivers != other_receivers


def test_the_supervisor_applies_the_faults_of_links_to_tcp_and_udp():
    assert supervised(PROGRAMS.with_name("virtual_links.py")) == ["21 scenarios"]
