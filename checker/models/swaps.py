"""Rewrite a put that returns the previous value as the register operation that it amounts to."""

from typing import Final, NamedTuple

from msgspec.structs import replace

lazy from gong.checker.values import Value
lazy from gong.history import Operation, Outcome

SWAPS: Final = ("put", "swap")


class Swapped(NamedTuple):
    """The argument of a cas that stands for a put, which explanations show as it was recorded."""

    previous: Value
    new: Value


def as_register_operation(operation: Operation) -> Operation:
    """Convert a put to a cas if it returned, and to a write otherwise."""
    if operation.f not in SWAPS:
        return operation
    if operation.outcome is not Outcome.OK:
        return replace(operation, f="write")
    return replace(
        operation, f="cas", value=Swapped(operation.output, operation.value), output=True
    )
