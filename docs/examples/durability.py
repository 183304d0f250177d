# ruff: noqa: D100, INP001 - the test of docs/running/run-results.md
import gong

test = gong.Test(
    "redis", faults=["power-cut"], keys=100, clients=3, rate=30, time_limit_s=10, virtual_time=True
)
