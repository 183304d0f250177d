"""Work out what a history that names no model is to be checked against.

`models` chooses the model, `initial` and `preloaded` find how its objects probably began, `readings`
lists what else they may be, and `doubts` decides whether the verdict of an inferred model may be reported.
"""
