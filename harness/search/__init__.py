"""`--search`: perform runs with one seed after another, until one of them fails.

`running.py` performs the runs as a suite does, and `tally.py` adds up what they have covered.
"""
