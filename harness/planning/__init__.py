"""Decide what a run tries: the options that a search varies, the kinds of fault, and their plan.

`variation` draws the options of a varied run, for which `chooser` picks one of the `recipes`.
`faults` then selects the kinds of fault of any run, and `episodes` puts them in order. Nothing here
starts a server, and equal seeds give equal results.
"""
