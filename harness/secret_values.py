"""Recognize the values that gong must not store by the names of their variables."""

import re
from collections.abc import Iterable
from typing import Final

_NAME: Final = re.compile("KEY|TOKEN|SECRET|PASS|CREDENTIAL|AUTH|DSN|URL", re.IGNORECASE)
_LENGTH_MIN: Final = 6


def secrets_among(variables: Iterable[tuple[str, str]]) -> list[str]:
    """Return the values that may be secret, with the longest first."""
    found = (value for name, value in variables if _NAME.search(name) and len(value) >= _LENGTH_MIN)
    return sorted(found, key=len, reverse=True)
