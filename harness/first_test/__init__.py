"""Write a first test from a command, a write and a read, for `gong init`.

`command` and `requests` translate the user's templates. `trial` starts the cluster and collects its
replies, `patterns` generalizes those, and `source` spells them out in a file. A run of that file learns
nothing, and uses nothing of this package.
"""
