"""`--search` and `gong.search`: perform runs with one seed after another, until one of them fails.

`planning.py` decides what a search does, `running.py` performs its runs as a suite does, and `tally.py`
adds up what they have covered. `scenario.py` takes the steps out of a failed run, `retries.py` tries
them again, and `stored.py` keeps them in files. `record` stores and shows what searches have covered.
"""
