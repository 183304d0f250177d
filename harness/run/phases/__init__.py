"""What happens while a system runs: its start, the load, the recovery and the final reads.

A phase is a function that takes what it needs, and returns its part of `Observed`. A
`SystemUnderTest` calls those that suit its kind of system and keeps their results, and
`gong.harness.run.runner` decides when. Start with `adapter`, whose phases are in `adapter_*`.
"""
