"""Key-value stores with range reads, and feeds of their changes.

`range_kv` is a sequential specification for a store without revisions, which the general search checks.

`mvcc_kv` and `watch` are for a store whose responses have revisions. Such a history is valid if one log
of changes explains every result. `records` reads the operations, and `initial_events` the state
with which a watch may begin. `streams` and `unlocated` check each watch,
and `real_time` compares revisions with the times of operations. `writers` finds the write of each
revision that a client saw. `replay` then applies the log and compares each result with it, while
`guesses` supplies the writes with unknown outcome. For a store that must use every revision, `gaps` finds
the revisions that no client saw. `summary` counts what was checked, and `native` proves the usual
valid history in C++. Read `mvcc_kv` first.
"""
