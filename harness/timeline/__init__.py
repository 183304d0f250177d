"""What happened during a history, as values: its faults, its leaders, and its reads and writes.

Both the checks of a run and the report read this, and neither interprets names. Start with `timeline`.
`bands`, `declared` and `faults` read the annotations, and `access` says which operations are reads.
`client_errors` groups the errors with which operations have ended.
"""
