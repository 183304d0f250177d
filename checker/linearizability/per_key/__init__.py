"""The last step of every plan: check each remaining key with Python engines and the general search.

Start with `all_keys`, which divides the time among the keys, and then read `one_key`.
"""
