"""What a Compose file says about an application, beyond the commands of its roles."""

import shutil
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, TypeAlias

from gong.harness.stack.attachment import Attachment
from gong.harness.stack.commands import path_of_services
from gong.harness.stack.dependency import Dependency, version_of
from gong.harness.stack.service import Service

Part: TypeAlias = Service | Dependency

_INTERPRETED: Final = ("python", "node", "ruby", "php")


@dataclass(slots=True)
class Deployment:
    """It is empty for a stack that has no Compose file."""

    roles: dict[str, Part] = field(default_factory=dict)
    hosts: dict[str, list[str]] = field(default_factory=dict)
    """The further host names of each role."""
    ports: dict[str, int] = field(default_factory=dict)
    """The number under which the application expects a role's main port."""
    published: dict[int, tuple[str, int]] = field(default_factory=dict)
    """For each port of localhost, a role and its fixed port."""
    attachments: dict[str, Attachment] = field(default_factory=dict)
    """The networks of each role that has its own addresses."""
    subnets: dict[str, str] = field(default_factory=dict)
    """The subnet of each network that declares one."""
    depends_on: dict[str, list[str]] = field(default_factory=dict)
    late_commands: list[Service] = field(default_factory=list)
    """The commands that run once after all services have started."""
    protected: list[Path] = field(default_factory=list)
    """The files and directories that a run may change only in its private view."""
    volumes: list[Path] = field(default_factory=list)
    """The directories that must exist in that view."""
    scripts: list[Path] = field(default_factory=list)
    """The files that must be executable in that view."""
    secrets: dict[str, bytes] = field(default_factory=dict)
    """The files in `/run/secrets`."""
    images: dict[str, str] = field(default_factory=dict)
    """The image that each role replaces."""
    remarks: list[str] = field(default_factory=list)
    """Further differences from the file."""
    missing: list[str] = field(default_factory=list)
    """What the services need on this machine."""

    def substitutions(self) -> str:
        """Say what runs in the place of each image."""
        lines = []
        for role, image in self.images.items():
            part = self.roles[role]
            used = part.version() if isinstance(part, Dependency) else _program_for(image, part)
            lines.append(f"{role}: {used} instead of {image or 'its image'}")
        heading = "gong runs no containers, and used the programs of this machine:"
        return "\n    ".join((heading, *lines, *self.remarks))


def _program_for(image: str, service: Service) -> str:
    """Name the program of a service, and the version of the image's language on this machine."""
    words = service.script.split()
    language = image.rpartition("/")[2].partition(":")[0]
    if language in _INTERPRETED and (found := shutil.which(language, path=path_of_services())):
        return f"`{Path(words[0]).name}` with {version_of(language, found)}"
    return f"`{Path(words[0]).name}`"
