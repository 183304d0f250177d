"""Tests that know the truth: whole commands on healthy systems, and on systems with a planted flaw.

`runs` draws a run from a seed, `histories` changes its history, `commands` performs gong's commands,
and `properties` and `checks` say what must hold of them.
"""
