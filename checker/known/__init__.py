"""Accept the findings that a user has declared with `--known-failure` or `known_failure=`, and only those.

`conclusion` does so for a check. A run uses the same names and further checks, and also compares each
finding with its faults. Both match declarations with `gong.conclusion`.
"""
