"""The kinds of run among which a search chooses.

No single configuration suits all bugs. A bug in an election needs few requests, because each one
repairs the logs. A bug in a store needs many, so that it rolls its log and compacts. A run therefore
follows one *recipe*, which decides its faults, its rate and its length. It then also pays for
proxies or for gong's file system only if its own faults need them.

To add a kind of run, add a row to the table in `servers` or `applications.recipes`. A round then owes one such run,
unless `gong.harness.search.rounds` asks for more. Rewrite the golden files with
`pytest -m "" tests/golden/test_searches.py --rewrite`. They show the first twenty runs of typical searches.
`run.json` stores what a run has drawn, so a replay draws nothing again.
"""
