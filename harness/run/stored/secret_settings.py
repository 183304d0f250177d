"""Store the options of a run without the secrets in its settings, and find those again for a replay."""

import os
import re
from collections.abc import Iterable, Sequence
from typing import Final

import msgspec

from gong.harness.formatting.secret_values import Secrets, secrets_among

VARIABLE_PREFIX: Final = "GONG_SETTING_"
_MASK: Final = re.compile(r"\*{6}")


def masked(setting: str) -> str:
    """Return NAME=VALUE as a run stores it."""
    name, _, value = setting.partition("=")
    secrets = Secrets(secrets_among([(name, value)]))
    return f"{name}={secrets.masked_text(value)}" if secrets.values else setting


def variable_for(setting: str) -> str:
    """Return the environment variable that can give a replay the value of a masked setting."""
    return VARIABLE_PREFIX + re.sub(r"\W", "_", setting.partition("=")[0]).upper()


def is_masked(setting: str) -> bool:
    """Return whether a stored setting lacks a secret."""
    return bool(_MASK.search(setting))


def restored(settings: Iterable[str], known: Iterable[str]) -> tuple[str, ...]:
    """Replace each masked setting with the one of that name in the environment or in `known`.

    Otherwise the mask is the value, which still works as the password of a server of the test.
    """
    by_name = {each.partition("=")[0]: each for each in known}

    def original(setting: str) -> str:
        name = setting.partition("=")[0]
        if (value := os.environ.get(variable_for(setting))) is not None:
            return f"{name}={value}"
        return by_name.get(name, setting)

    return tuple(original(each) if is_masked(each) else each for each in settings)


def masked_in(stored: bytes) -> bytes:
    """Mask the settings in JSON that has the `options` of a run."""
    for setting in msgspec.json.decode(stored)["options"].get("settings", ()):
        stored = stored.replace(msgspec.json.encode(setting), msgspec.json.encode(masked(setting)))
    return stored


def restored_in(stored: bytes, settings: Sequence[str]) -> bytes:
    """Undo `masked_in`, given the restored settings."""
    if not any(masked(each) != each for each in settings):
        return stored
    found = msgspec.json.decode(stored)["options"]["settings"]
    for old, new in zip(found, restored(found, settings), strict=True):
        stored = stored.replace(msgspec.json.encode(old), msgspec.json.encode(new))
    return stored
