"""Describe an operation and its process in the same words wherever they are shown."""

from typing import Any

lazy from gong.harness.formatting.text import name_text, value_text
lazy from gong.history import Operation, Outcome


def label(operation: Operation) -> str:
    """Describe an operation briefly, as in `put 5`, `get → 3` or `cas [1,2] → ?`."""
    words = name_text(operation.f)
    if operation.value is not None:
        words += f" {value_text(operation.value)}"
    result = result_text(operation)
    return f"{words} → {result}" if result else words


def process_name(operation: Operation) -> str:
    """Return the name by which every part of a report refers to the operation's process."""
    process: Any = operation.process
    return f"process {process}" if isinstance(process, int) else name_text(process)


def result_text(operation: Operation) -> str:
    """Return the result of an operation, or "" if it adds nothing to the request."""
    if operation.outcome is Outcome.UNKNOWN:
        return "?"
    if operation.outcome is Outcome.FAILED:
        return "failed"
    if operation.is_mismatch:
        return "mismatch"
    if operation.output is None and operation.f not in {"read", "get", "peek"}:
        return ""
    if operation.output == operation.value and operation.value is not None:
        return ""
    return value_text(operation.output)
