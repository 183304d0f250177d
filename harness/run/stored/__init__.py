"""The files of a run: how they are written without secrets, and read again for a replay.

Start with `directory`.
"""
