"""Decide what a run tries: the options that a search varies, the kinds of fault, and their plan.

`variation` draws the options of a varied run, which follows one of the `recipes`.
`constraints` finds the recipes that the user's options rule out, and `named_faults` spreads the faults that
they name. `faults` then selects the kinds of fault of any run, and `episodes` puts them in order. Nothing here
starts a server, and equal seeds give equal results.
"""
