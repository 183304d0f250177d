"""The C++ engines that work on columns, and so need no Python object for each operation.

`zones` decides registers whose written values are distinct, and `sweeps` looks for an easy order for any
built-in model. An engine declines a history with values that column words cannot compare.
`docs/internals/engines.md` explains the algorithms.

Start with `operations`, which defines the input and output of these engines.
"""

lazy from gong.checker.linearizability.columnar.operations import IS_NATIVE

__all__ = ["IS_NATIVE"]
