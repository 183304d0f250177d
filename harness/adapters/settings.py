"""The base class of adapters whose servers take settings from `gong run --setting NAME=VALUE`."""

import re
from collections.abc import Mapping
from typing import Final

from gong.harness.adapters import System

__all__ = ["Configurable"]

_NAME: Final = re.compile(r"[A-Za-z_][A-Za-z0-9_.-]*")


class Configurable(System):
    """An adapter that can pass settings to its servers."""

    settings: Mapping[str, str] | None = None
    """The server's settings, or None if the adapter takes none. An adapter that takes settings sets
    this attribute to its defaults, which may be empty, and reads it in `command` or `set_up`."""

    def use_settings(self, settings: Mapping[str, str]) -> None:
        """Add settings, which take precedence over the defaults, or raise ValueError."""
        if self.settings is None:
            raise ValueError("this adapter takes no settings")
        for name in settings:
            if not _NAME.fullmatch(name):
                raise ValueError(
                    f"{name!r} is not the name of a setting; expected letters, digits and _ . -"
                )
        self.settings = {**self.settings, **settings}
