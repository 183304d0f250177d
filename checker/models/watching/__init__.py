"""Observe which entries of its object a method of an ordinary class touches.

`watcher` runs a method on `stand_ins`, `disguise` notices if the method can recognise them, `entries` takes an object
apart, and `purity` proves that a method which reads everything changes nothing.
"""
