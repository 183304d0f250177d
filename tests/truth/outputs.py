"""Read what commands show, and compare it."""

import re

COUNTS = ("operations", "ok", "fail", "info")
MOODS = {"good": "passed", "bad": "failed"}


def agree(shell, answer, shown, result, fields):
    """A result rounds its figures, whereas `gong stats` does not."""
    for field in fields:
        found, expected = shown.get(field), result[field]
        is_float = isinstance(found, float) and isinstance(expected, float)
        is_same = abs(found - expected) <= 0.051 if is_float else found == expected
        kind = f"{answer.words[0]} shows another `{field}`"
        if not shell.expect(is_same, kind, answer, f"{found}, not {expected}"):
            return


def outcome_of_page(path):
    pattern = r'(?s)<section class="verdict (\w+).*?id="verdict">(.*?)<'
    if not (found := path.exists() and re.search(pattern, path.read_text())):
        return None
    return "passed" if "known failure" in found[2] else MOODS.get(found[1], "undecided")
