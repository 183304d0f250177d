"""Run gong's tasks on the workers of a Dask cluster, which need not share a file system.

    gong ──▶ Dask scheduler ──▶ Dask worker ──pipe──▶ helper process, in a copy of the user's files

Start with `workers`, which offers the cluster as an `Executor`. Dask places the tasks and repeats
those of a lost worker. `helper` runs a task on a worker, and `files` carries files in both
directions.
"""
