"""`gong bench` at its edges: what it refuses, and what it reports on."""

import os
from pathlib import Path

import pytest
from click.testing import CliRunner

from gong.harness.cli import InputError
from gong.harness.store.bench import meter
from gong.harness.store.cli.bench import command
from gong.harness.store.timing import timing_of
from gong.node.settings import Timing


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        (
            ["--shards", "20", "--nodes", "5"],
            "--shards: 20 shards with 5 replicas each need 100 replicas; the maximum is 60",
        ),
        (
            ["--coordination", "fast"],
            "--coordination: fast is for --protocol mdl, not multipaxos",
        ),
        (
            ["--protocol", "mdl", "--in-flight", "100", "--fan-out", "20"],
            (
                "--in-flight, --fan-out: 100 requests of 20 operations exceed the limit; a session "
                "has at most 1000 operations "
                "in flight"
            ),
        ),
    ],
)
def test_invalid_options_get_a_clear_error(arguments: list[str], said: str) -> None:
    result = CliRunner().invoke(command, arguments)
    assert isinstance(result.exception, InputError)
    assert str(result.exception) == said


def test_a_protocol_that_is_not_there_is_named() -> None:
    result = CliRunner().invoke(command, ["--protocol", "raft"])
    assert (
        "there is no protocol 'raft'; expected one of multipaxos, mdl, epaxos, spaxos, or"
        in result.output
    )


def test_a_data_directory_that_cannot_be_made_is_named(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    result = CliRunner().invoke(command, ["--data-dir", str(tmp_path / "file" / "below")])
    assert isinstance(result.exception, InputError)
    assert str(result.exception).startswith(f"--data-dir: {tmp_path}/file")


def test_data_dir_is_required_if_the_default_directories_are_on_tmpfs(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("gong.harness.store.cli.bench.filesystem", lambda _: "tmpfs")
    monkeypatch.setattr("gong.harness.store.cli.bench._DEFAULT_DIRECTORIES", (Path(), Path()))
    result = CliRunner().invoke(command, [])
    assert isinstance(result.exception, InputError)
    assert "fsync costs nothing; pass --data-dir" in str(result.exception)


def test_timeouts_grow_with_the_delay_and_remain_valid() -> None:
    assert timing_of(replicas=3) == Timing()
    slow = timing_of(replicas=3, delay_ms=100)
    assert slow.delay_ms == 100
    round_trip_ticks = 200 / slow.tick_ms
    assert slow.election_timeout_ticks > 2 * round_trip_ticks
    assert 2 * slow.heartbeat_ticks <= slow.election_timeout_ticks
    # An answer that is not late is not asked for again (twice the heartbeat: `replica.py`).
    assert 2 * slow.heartbeat_ticks >= round_trip_ticks


@pytest.mark.parametrize("replicas", [6, 27])
@pytest.mark.parametrize("delay_ms", [0, 2, 90])
def test_many_replicas_get_longer_ticks_and_no_shorter_election_timeout(
    replicas: int, delay_ms: float
) -> None:
    crowded, alone = timing_of(replicas=replicas, delay_ms=delay_ms), timing_of(replicas=3)
    assert crowded.tick_ms > alone.tick_ms
    assert crowded.batch_wait_ticks == 0
    assert 2 * crowded.heartbeat_ticks <= crowded.election_timeout_ticks
    silence_ms = crowded.tick_ms * crowded.election_timeout_ticks
    assert silence_ms >= alone.tick_ms * alone.election_timeout_ticks + 4 * delay_ms


def test_cpu_time_and_memory_are_measured_for_the_process() -> None:
    before = meter.cpu_s(os.getpid())
    while meter.cpu_s(os.getpid()) < before + 0.02:
        pass
    assert meter.peak_rss_mb(os.getpid()) > 1


def test_the_disk_is_tried_and_left_as_it_was(tmp_path: Path) -> None:
    assert meter.fsync_ms(tmp_path) >= 0
    assert list(tmp_path.iterdir()) == []
    assert meter.filesystem(Path("/proc")) == "proc"
