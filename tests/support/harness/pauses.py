"""Make it seem that gong has been suspended, without waiting."""

import time


def pausing(monkeypatch):
    """Return a function that makes the machine's clocks jump by some seconds, as after Ctrl-Z."""
    pauses_s = []
    for name in "monotonic_ns", "perf_counter_ns":
        real = getattr(time, name)
        monkeypatch.setattr(time, name, lambda real=real: real() + sum(pauses_s) * 10**9)
    # Trio's own clock has imported this function, and would otherwise miss the jump.
    monkeypatch.setattr("trio._core._run.perf_counter", lambda: time.perf_counter_ns() / 10**9)
    return pauses_s.append
