"""Convert the values that database drivers return into those that a history can store."""

from collections.abc import Mapping, Sequence
from datetime import date, time, timedelta
from decimal import Decimal
from uuid import UUID


def as_json_value(value: object) -> object:
    """Return the nearest JSON value. Other values stay, such as a set, which hides duplicates."""
    match value:
        case str() | int() | float() | None:
            return value
        case Decimal() if value.is_finite():
            return int(value) if value == int(value) else float(value)
        case bytes() | bytearray() | memoryview():
            return bytes(value).decode(errors="backslashreplace")
        case UUID() | date() | time() | timedelta():
            return str(value)
        case Mapping():
            return {str(as_json_value(key)): as_json_value(each) for key, each in value.items()}
        case _:
            return [*map(as_json_value, value)] if isinstance(value, Sequence) else value
