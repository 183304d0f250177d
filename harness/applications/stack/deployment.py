"""What a Compose file says about an application, beyond the commands of its roles."""

import shutil
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

from gong.harness.applications.stack.attachment import Attachment
from gong.harness.applications.stack.commands import path_of_services
from gong.harness.applications.stack.dependency import Dependency, version_of
from gong.harness.applications.stack.service import Service
from gong.harness.containers.container import Container

type Part = Service | Dependency

_INTERPRETED: Final = ("python", "node", "ruby", "php")


@dataclass(frozen=True, slots=True)
class Job:
    """A command that runs once while the stack starts, such as a migration."""

    command: Service
    container: str = ""
    """The key of its container in the deployment. For a role, it uses that of the first node."""
    service: str = ""
    """Its name in the Compose file, if messages should use that instead of its command."""
    before: Sequence[str] = ()
    """The roles that wait for it."""
    is_late: bool = False
    """Whether it needs a service. Otherwise it is a migration, and runs before all services."""

    @property
    def description(self) -> str:
        """What messages call it."""
        return (
            f"the service {self.service}"
            if self.service
            else f"the migration `{self.command.script}`"
        )


@dataclass(slots=True)
class Deployment:
    """It is empty for a stack that has no Compose file."""

    roles: dict[str, Part] = field(default_factory=dict)
    hosts: dict[str, list[str]] = field(default_factory=dict)
    """The further host names of each role."""
    numbered: dict[str, str] = field(default_factory=dict)
    """For each role, what precedes the number of a node in its container's name."""
    ports: dict[str, int] = field(default_factory=dict)
    """The number under which the application expects a role's main port."""
    published: dict[int, tuple[str, int]] = field(default_factory=dict)
    """For each port of localhost, a role and its fixed port."""
    attachments: dict[str, Attachment] = field(default_factory=dict)
    """The networks of each role that has its own addresses."""
    subnets: dict[str, str] = field(default_factory=dict)
    """The subnet of each network that declares one."""
    depends_on: dict[str, list[str]] = field(default_factory=dict)
    awaits: dict[str, list[str]] = field(default_factory=dict)
    """The roles that must be healthy before each role starts."""
    finishing: list[str] = field(default_factory=list)
    """The roles that are not restarted after an exit with status 0."""
    restart_limits: dict[str, int] = field(default_factory=dict)
    jobs: list[Job] = field(default_factory=list)
    containers: dict[str, Container] = field(default_factory=dict)
    """The container of each role that is no substituted server, and of each job that has its own."""
    spare: str = ""
    """The container for the init files of substituted servers."""
    like: dict[str, Dependency] = field(default_factory=dict)
    """For each role with a well-known image, the dependency that has its URL and its handle."""
    protected: list[Path] = field(default_factory=list)
    """The files and directories that a run may change only in its private view."""
    volumes: list[Path] = field(default_factory=list)
    """The directories that must exist in that view."""
    scripts: list[Path] = field(default_factory=list)
    """The files that must be executable in that view."""
    variables: Mapping[str, str] = field(default_factory=dict)
    """The variables that the file could refer to."""
    images: dict[str, str] = field(default_factory=dict)
    """The image that each role replaces."""
    remarks: list[str] = field(default_factory=list)
    """Further differences from the file."""
    ignored: list[str] = field(default_factory=list)
    """The keys, settings and mounts that those remarks name as having no effect."""
    left_out: list[str] = field(default_factory=list)
    """The services that Compose would start, and that gong has left out by itself."""
    guesses: list[str] = field(default_factory=list)
    """What gong has inferred although the file allows another reading, each in a few words."""
    missing: list[str] = field(default_factory=list)
    """What the services need on this machine."""

    @property
    def with_image(self) -> list[str]:
        """The roles that run in their own images."""
        return [r for r, each in self.containers.items() if each.image and r in self.roles]

    @property
    def sources(self) -> list[Path]:
        """The files and directories of this machine that the containers get."""
        return [path for each in self.containers.values() for path in each.sources]

    @property
    def has_only_images(self) -> bool:
        """Whether there are containers, and each has an image."""
        return bool(self.containers) and all(each.image for each in self.containers.values())

    def differences(self) -> list[str]:
        """Say in a few words how a run differs from the file. `substitutions` has the details."""
        found, from_source = [], []
        for role, image in self.images.items():
            if isinstance(part := self.roles[role], Dependency):
                found.append(f"{part.version()} instead of {image or f'the image of {role}'}")
            else:
                from_source.append(role)
        groups = {
            "ran from source": from_source,
            "ignored": self.ignored,
            "left out": self.left_out,
            "guessed": self.guesses,
        }
        found += (
            f"{what}: {', '.join(dict.fromkeys(names))}" for what, names in groups.items() if names
        )
        return [*dict.fromkeys(found)]

    def substitutions(self) -> str:
        """Say what runs in the place of each image, and what else differs from the file."""
        lines = []
        for role, image in self.images.items():
            part = self.roles[role]
            used = part.version() if isinstance(part, Dependency) else _program_for(image, part)
            lines.append(f"{role}: {used} instead of {image or 'its image'}")
        remarks = [*self.remarks]
        if self.guesses:
            remarks.append(
                f"gong guessed {', '.join(self.guesses)}. To correct that, pass `ports` or `kinds` "
                "to from_compose."
            )
        heading = "gong used the programs of this machine in the place of these images:"
        if not lines:
            heading = "gong ran the containers without an engine:" if remarks else ""
        return "\n    ".join((heading, *lines, *remarks))


def _program_for(image: str, service: Service) -> str:
    """Name the program of a service, and the version of the image's language on this machine."""
    words = service.script.split()
    language = image.rpartition("/")[2].partition(":")[0]
    if language in _INTERPRETED and (found := shutil.which(language, path=path_of_services())):
        return f"`{Path(words[0]).name}` with {version_of(language, found)}"
    return f"`{Path(words[0]).name}`"
