"""Work out what a history that names no model is to be checked against.

`models` chooses the model, `initial` finds a probable initial value, and `doubts` decides whether a
violation of an inferred model may be reported as one.
"""
