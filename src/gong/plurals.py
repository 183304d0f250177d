"""Put a count and its noun into a verdict. The harness's own messages also group the digits."""


def count_of(number: int, noun: str) -> str:
    """Return `1 add` or `2 adds`."""
    return f"{number} {noun}" if number == 1 else f"{number} {noun}s"
