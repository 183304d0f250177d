"""Engines that confirm a violation in a small excerpt of the history.

An engine on columns can point at the place where it got stuck, but that proves nothing. Each module here
cuts an excerpt around such a hint, by deletions that cannot make a linearizable history non-linearizable,
and checks the excerpt in Python. A wrong hint therefore costs time, but cannot cause a wrong verdict.

Start with `windows`, which examines the place where a sweep got stuck.
"""
