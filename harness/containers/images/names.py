"""Compare the names of images, which Docker and Podman abbreviate in different ways."""

import re
from typing import Final, NamedTuple

from gong.harness.errors import InputError

_REFERENCE: Final = re.compile(
    r"(?P<repository>(?:[A-Za-z0-9][\w.-]*(?::\d+)?/)?[a-z0-9][a-z0-9._/-]*)"
    r"(?::(?P<tag>\w[\w.-]*))?(?:@(?P<digest>sha256:[0-9a-f]{64}))?",
    re.ASCII,
)
_DEFAULT_REGISTRY: Final = re.compile(r"^((index\.|registry-1\.)?docker\.io/)?(library/)?")


class Reference(NamedTuple):
    """The parts of a name. The repository lacks the default registry and `library/`."""

    repository: str
    tag: str
    digest: str

    @property
    def tagged(self) -> str:
        """The name with its tag, or with the default tag, and without a digest."""
        return f"{self.repository}:{self.tag or 'latest'}"


def parse_name(name: str) -> Reference:
    """Split the name of an image. Raises InputError."""
    if not (found := _REFERENCE.fullmatch(name)):
        raise InputError(
            f"{name!r:.100} is not the name of an image; expected a name such as postgres:15"
        )
    repository = _DEFAULT_REGISTRY.sub("", found["repository"])
    return Reference(repository, found["tag"] or "", found["digest"] or "")


def is_name(text: str) -> bool:
    """Return whether `parse_name` accepts a string."""
    return bool(_REFERENCE.fullmatch(text))


def is_id(text: str) -> bool:
    """Return whether a string is the full ID of an image, or another SHA-256 digest."""
    return bool(re.fullmatch(r"sha256:[0-9a-f]{64}", text))
