"""Perform a run in a process under the supervisor, in virtual time or in namespaces of its own.

Start with `parent`, which starts `child`. `inputs` says what the child starts from, `process` follows
it, and `comparison` checks whether a replay was identical.
"""
