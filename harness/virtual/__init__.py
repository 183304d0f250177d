"""Run a tree of unmodified processes deterministically, in virtual time.

`native/` has the supervisor, which knows nothing about tests; start with `main.cpp` and
`scheduling/scheduler.cpp`. `supervisor` starts it and reads its report, and `fingerprint` compares two runs
with the help of `python_directories`.
`gong.harness.run.supervised.parent` puts an ordinary run under it.
"""
