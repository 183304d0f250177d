"""Name an operation in a message."""

lazy from gong.history import Operation, positions


def place_of(operation: Operation) -> str:
    """Return the line of an operation, or its number if it does not come from a file."""
    if operation.line is None:
        return f"operation {operation.index}"
    return positions.place(operation.line)
