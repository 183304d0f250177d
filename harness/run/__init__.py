"""The parts of a fault-injection run that are the same for every system.

Start with `gong.harness.run.runner`, which performs a run. `system_under_test` is the interface that it
drives, `directory` stores the results and `verdicts` decides what the run proved.
"""
