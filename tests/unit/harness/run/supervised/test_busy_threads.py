"""A run crawls because of all its busy threads together."""

import pytest

from gong.harness.run.supervised import busy_threads


@pytest.mark.parametrize(
    ("stops", "elapsed_s", "crawls"),
    [
        ([1_000_000], 1, True),
        ([120_000] * 3, 2, True),  # three servers in Go whose main loop never sleeps
        ([600_000], 10, False),
        ([50_000] * 10, 1, False),  # the starts of a large stack
    ],
)
def test_the_stops_of_busy_threads_add_up(monkeypatch, stops, elapsed_s, crawls):
    threads = [(number, busy_threads._Thread(f"n{number}", 1)) for number in range(len(stops))]
    monkeypatch.setattr(busy_threads, "_threads_below", lambda _: threads)
    monkeypatch.setattr(busy_threads, "_stops", stops.__getitem__)
    assert bool(busy_threads._spinning(0, elapsed_s)) == crawls
