#!/usr/bin/env python3
"""Add a note, and remember it if the server has acknowledged it."""

from http.client import HTTPException
from pathlib import Path
from urllib.request import urlopen

from antithesis.assertions import reachable
from antithesis.random import get_random

note = f"note-{get_random():016x}"
try:
    urlopen("http://notes:8000", note.encode(), timeout=2).close()
except (OSError, HTTPException) as error:  # faults make requests fail, which is no bug
    reachable("a request fails", {"error": str(error)})
else:
    with Path("/acknowledged").open("a") as acknowledged:
        print(note, file=acknowledged)
