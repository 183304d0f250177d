"""What happens while a system runs: its start, the load, the recovery and the final reads.

A phase takes what it needs, and returns a value for the next one or its part of the `Results`. A
`SystemUnderTest` calls those that suit its kind of system, and
`gong.harness.run.runner` decides when. Start with `adapter`, whose phases are in `adapter_*`.
"""
