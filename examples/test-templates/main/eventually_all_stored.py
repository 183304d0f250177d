#!/usr/bin/env python3
"""Check that the server has every note that it has acknowledged."""

from pathlib import Path
from urllib.request import urlopen

from antithesis.assertions import always

acknowledged = Path("/acknowledged").read_text().split()
with urlopen("http://notes:8000", timeout=30) as response:
    stored = response.read().decode().split()
lost = [note for note in acknowledged if note not in stored]
print(f"{len(acknowledged)} notes were acknowledged, and {len(lost)} of them are missing")
always(not lost, "acknowledged notes are stored", {"lost": lost[:3]})
