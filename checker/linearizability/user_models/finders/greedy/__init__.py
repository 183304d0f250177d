"""The greedy search, which finds an order for a user's model where an exhaustive search gets lost.

An exhaustive search that has made a wrong choice tries all combinations of the later choices before it returns to
the wrong one. This search asks the model what it expected of a result, and uses the answer to choose the next
operation (`hints`) and to decide which earlier ones to move (`neighbourhoods`). Start with `search`.

Every step is made by the model, so an order that is found is valid. If none is found, nothing has been proved, but
the response that could not be repaired is the best suspect for a violation.
"""
