"""Put a count and its noun, or a duration and its unit, into a message."""


def count_of(number: int, noun: str, plural: str = "") -> str:
    """Return `1 fault` or `1,200 faults`. `plural` is needed if adding an s does not form it."""
    return f"1 {noun}" if number == 1 else f"{number:,} {plural or f'{noun}s'}"


def times(number: int) -> str:
    """Return `once` or `1,200 times`."""
    return "once" if number == 1 else f"{number:,} times"


def duration(seconds: float) -> str:
    """Return `35.4 µs`, `120 ms`, `2.5 s` or `3,600 s`."""
    for unit, size in (("ns", 1e-9), ("µs", 1e-6), ("ms", 1e-3), ("s", 1.0)):
        if 0 < seconds / size < 999.5:
            return f"{seconds / size:.3g} {unit}"
    return f"{seconds:,.0f} s"


def rate_text(per_second: float) -> str:
    """Return `1,200` or `0.25`, without a unit."""
    return f"{per_second:,.0f}" if per_second >= 10 else f"{per_second:.2g}"


def milliseconds_text(value: float) -> str:
    """Return `1,200`, `35.4` or `0.25`, without a unit."""
    return f"{value:,.0f}" if value >= 100 else f"{value:.1f}" if value >= 10 else f"{value:.2g}"


def violated_keys_text(count: int, total: int, *, unchecked: int) -> str:
    """Say how many of a history's keys have a violation."""
    have = "has a violation" if count == 1 else "have violations"
    if not unchecked:
        return f"{count} of {total} keys {have}."
    return (
        f"At least {count} of {total} keys {have}; {unchecked} could not be checked in the time "
        "available."
    )
