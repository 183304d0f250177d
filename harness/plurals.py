"""Put a count and its noun into a message, in the singular if the count is 1."""


def count_of(number: int, noun: str, plural: str = "") -> str:
    """Return `1 fault` or `1,200 faults`. `plural` is needed if adding an s does not form it."""
    return f"1 {noun}" if number == 1 else f"{number:,} {plural or f'{noun}s'}"


def times(number: int) -> str:
    """Return `once` or `1,200 times`."""
    return "once" if number == 1 else f"{number:,} times"
