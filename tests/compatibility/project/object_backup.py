"""Save the object that `replicated_object.py` has left in the current directory."""

import sys

from replicated_object import Shelf

import gong

if __name__ == "__main__":
    members = {1: sys.argv[1]}
    with gong.open_replicated(Shelf, members, me=1, directory="object", timeout_s=60) as replica:
        replica.backup("saved.gong")
