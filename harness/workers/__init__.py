"""Perform a `Job` in another process, for searches, suites and shrinking.

Start with `placement`, which chooses between this machine (`local`) and a Dask cluster
(`on_cluster`). Either way, the job ends up in a fork of a `worker`.
"""
