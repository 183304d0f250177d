"""Faults that leave a system no spare copy, repeat one trial, and read the evidence at once.

Other faults often make a buggy line run, but a spare replica or a later write repairs the damage before
a client looks. Begin with `drill.py`.
"""
