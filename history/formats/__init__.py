"""Readers and writers for history file formats, both gong's own and those of other tools.

Start with `loading`, and with `detect`, which lists the formats. `jsonl` is gong's own format.
"""

lazy from gong.history.formats.detect import (
    AUTO as AUTO,
    FORMAT_NAMES as FORMAT_NAMES,
    recognise as recognise,
)
lazy from gong.history.formats.loading import load as load
