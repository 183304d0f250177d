"""Give the container of a service its files: its image or its source, its volumes and its secrets."""

import os
import re
import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

from gong.harness.applications.stack.commands import path_of_services
from gong.harness.applications.stack.compose import model
from gong.harness.applications.stack.compose.containers import Resolved, is_of_the_system
from gong.harness.applications.stack.compose.files import Project
from gong.harness.applications.stack.deployment import Deployment
from gong.harness.applications.stack.references import FromFile
from gong.harness.applications.stack.service import Service
from gong.harness.containers.container import Bind, Container, Copy, Machine, Mount, Tmpfs, Volume
from gong.harness.containers.images import Account, Image

_LIBRARIES: Final = ("node_modules", ".venv", "venv", "vendor", "target", "_build", "deps")
"""If this machine has such a directory, a volume there only keeps its libraries from being hidden."""
_PATH: Final = re.compile(r"""(?:^|(?<=[\s='",])|(?<=:///))/[^\s'":,;?/]+/[^\s'":,;?]+""")
"""An absolute path with at least two parts. A shorter one is more often a route."""


class Mounting:
    """Creates the containers of a project, each after those whose volumes it takes.

    It adds the directories that they share with the run to the deployment, and remarks. `env` has
    the variables that the test gives to all services.
    """

    def __init__(
        self,
        project: Project,
        deployment: Deployment,
        services: Mapping[str, Resolved],
        env: Mapping[str, str],
    ) -> None:
        self._project, self._deployment, self._services = project, deployment, services
        self._env = env
        self._mounts: dict[str, list[Mount]] = {}

    def in_image(self, service: Resolved, *, is_trusted: bool) -> Container:
        """Return the container of a service with an image. Raises InputError."""
        image, given = service.image, service.container
        assert image is not None
        return Container(
            files=image,
            mounts=self._mounts_of(service, is_trusted=is_trusted),
            directory=service.stage.directory,
            account=_account(image, given),
            hostname=given.hostname,
            read_only=given.read_only,
            health_check=service.health_check(),
        )

    def from_source(
        self, service: Resolved, command: Service, directory: Path | None, *, is_own: bool
    ) -> Container:
        """Return the container of a service that runs with the programs of this machine.

        The test may give it a `directory`. `is_own` says whether the command is that of the file.
        """
        stage, source, copies = service.stage, service.source, [*service.copies]
        home = source or self._project.directory
        self.protect([home, service.context or home])
        if directory is None and stage.directory != "/":
            working = stage.on_machine(".")
            if not (working and working.is_dir()):  # a build that gong cannot follow has filled it
                copies.insert(0, Copy(stage.directory, home))
        elif directory is None and not (copies and is_own):
            directory = home
        # Node.js looks for packages in all directories above the source.
        hoisted = (each / "node_modules" for each in home.parents)
        copies[:0] = [Copy("/node_modules", each) for each in hoisted if each.is_dir()]
        mounts = self._mounts_of(service, is_trusted=False)
        scripts = [*service.scripts()]
        self._deployment.scripts += scripts
        machine = Machine(copies=copies, directories=stage.created, executables=scripts)
        container = Container(
            files=machine,
            mounts=mounts,
            directory=str(directory or stage.directory),
            hostname=service.container.hostname,
            follows_main_process=is_own,
        )
        return self._showing_machine(container, machine, command, directory)

    def on_machine(self, command: Service, directory: Path) -> Container:
        """Return the container of a command that the file does not have."""
        container = Container(
            files=Machine(),
            directory=str(directory),
            shared_memory_bytes=0,
            follows_main_process=False,
        )
        return self._showing_machine(container, Machine(), command, directory)

    def _showing_machine(
        self, container: Container, machine: Machine, command: Service, directory: Path | None
    ) -> Container:
        """Keep the project and the programs where they are on this machine, as tests name them."""
        shared = [self._project.directory, *filter(None, [directory])]
        given = [text for text, _ in command.texts if not isinstance(text, FromFile)]
        shared += _directories_in([*given, *self._env.values()])
        self.protect(shared)
        mounts = [
            Bind(str(path), path)
            for path in dict.fromkeys(shared)
            if not is_of_the_system(path) and not _is_taken(path, machine.copies)
        ]
        needed = [*shared, *_programs(), *(source for _, source in machine.copies)]
        needed += (Path(name) for text, _ in command.texts for name in _PATH.findall(text))
        existing = [path for path in dict.fromkeys(needed) if os.path.exists(path)]  # noqa: PTH110
        return replace(
            container,
            files=replace(machine, needed=existing),
            mounts=[*mounts, *container.mounts],
        )

    def protect(self, paths: Iterable[Path]) -> None:
        """Let all processes of a run share one view of these paths."""
        self._deployment.protected += (each for each in paths if not is_of_the_system(each))

    def _mounts_of(self, service: Resolved, *, is_trusted: bool) -> list[Mount]:
        given, stage = service.container, service.stage
        declared = service.image.config.volumes if service.image else ()
        wanted = [*(model.Mount(target=target) for target in declared), *given.volumes]
        volumes: list[Mount] = []
        for mount in {stage.inside(each.target): each for each in wanted}.values():
            target = stage.inside(mount.target)
            is_data = is_trusted and any(Path(each).is_relative_to(target) for each in declared)
            volumes += self._mount(service, mount, target, is_data=is_data)
        borrowed = [*self._borrowed(given.volumes_from)]
        own = {stage.inside(each.target) for each in given.volumes}
        volumes += (each for each in borrowed if each.target not in own)
        self._mounts[service.name] = volumes
        self.protect(each.source for each in service.files if isinstance(each, Bind))
        return [*volumes, *(_tmpfs(text) for text in given.tmpfs), *service.files]

    def _borrowed(self, volumes_from: Sequence[str]) -> Iterator[Mount]:
        for name, _, mode in (each.partition(":") for each in volumes_from):
            for mount in self._mounts.get(name, ()):
                if isinstance(mount, Bind | Volume):
                    yield replace(mount, read_only=mount.read_only or mode == "ro")

    def _mount(
        self, service: Resolved, mount: model.Mount, target: str, *, is_data: bool
    ) -> Iterator[Mount]:
        source = Path(mount.source)
        if mount.type == "tmpfs":
            yield Tmpfs(target)
        elif mount.type == "volume":
            yield from self._volume(service, mount, target)
        elif mount.type == "bind" and mount.source == "/tmp":  # noqa: S108
            yield Volume(target=target, name=mount.source, read_only=mount.read_only)
        elif mount.type != "bind" or is_of_the_system(source):
            remark = f"gong does not mount {mount.source} in {service.name}."
            self._deployment.remarks.append(remark)
            self._deployment.ignored.append(f"the mount {mount.source}")
        elif self._is_only_storage(service, source, is_data=is_data):
            yield Volume(
                target=target,
                name=mount.source,
                seed=self._seed_of(service, source),
                replaces=source,
                read_only=mount.read_only,
            )
        else:
            # Even a read-only directory may get the mount points of other volumes.
            if not (mount.read_only and source.is_file()):
                self.protect([source])
                self._deployment.volumes.append(source)
            yield Bind(target, source, mount.read_only)

    def _is_only_storage(self, service: Resolved, source: Path, *, is_data: bool) -> bool:
        """Return whether a bind mount can be a volume, which disk faults reach."""
        if not source.exists() and not source.is_relative_to(self._project.directory):
            return True
        volumes = (each for other in self._services.values() for each in other.container.volumes)
        others = {Path(each.source) for each in volumes if each.type == "bind"} - {source}
        if service.image is None or any(source in p.parents or p in source.parents for p in others):
            return False
        return not source.exists() or (source.is_dir() and (is_data or not any(source.iterdir())))

    def _seed_of(self, service: Resolved, source: Path) -> Path | None:
        """Return the source of a bind mount if it can be read. Even an empty one has an owner and a mode."""
        unreadable: list[object] = []
        for directory, _, names in os.walk(source, onerror=unreadable.append):
            files = (Path(directory, name) for name in names)
            unreadable += (f for f in files if not (os.access(f, os.R_OK) or f.is_symlink()))
        if unreadable and source.exists():
            self._deployment.ignored.append(f"the contents of {source}")
            self._deployment.remarks.append(
                f"You may not read all of {source}, so it is empty in {service.name}."
            )
        return None if unreadable else source

    def _volume(self, service: Resolved, mount: model.Mount, target: str) -> Iterator[Volume]:
        name = mount.source
        lenders = (
            each for other in self._services.values() for each in other.container.volumes_from
        )
        if not name and any(each.partition(":")[0] == service.name for each in lenders):
            name = f"{service.name}{target}"
        if service.image is not None:
            seed = service.image.resolve(target)
        else:
            seed = service.stage.on_machine(target) or Path(os.devnull)
            is_installed = target.startswith("/usr/") and os.path.isdir(target)  # noqa: PTH112
            if (Path(target).name in _LIBRARIES and seed.is_dir()) or is_installed:
                return
        yield Volume(
            target=target,
            name=name,
            seed=seed if seed.is_dir() and not mount.volume.nocopy else None,
            subpath=os.path.normpath(f"/{mount.volume.subpath}").lstrip("/"),
            read_only=mount.read_only,
        )


def _account(image: Image, given: model.Container) -> Account:
    account = image.account(given.user)
    further = (image.account(f"0:{group}").gid for group in given.group_add)
    return account._replace(groups=(*account.groups, *further))


def _tmpfs(text: str) -> Tmpfs:
    target, _, options = text.partition(":")
    mode = re.search(r"\bmode=([0-7]+)", options)
    target = os.path.normpath(f"/{target.lstrip('/')}")
    return Tmpfs(target, int(mode[1], 8)) if mode else Tmpfs(target)


def _is_taken(path: Path, copies: Sequence[Copy]) -> bool:
    """Return whether the container has other files at a path of this machine."""
    return any(
        Path(target).is_relative_to(path)
        or (path.is_relative_to(target) and os.path.lexists(source / path.relative_to(target)))
        for target, source in copies
    )


def _directories_in(texts: Iterable[str]) -> Iterator[Path]:
    """Yield the directories of the data that a test names. Its client may read that data too."""
    for path in (Path(name) for text in texts for name in _PATH.findall(text)):
        if os.path.isdir(path):  # noqa: PTH112 - it never raises
            yield path
        elif os.path.isdir(path.parent) and not os.access(path, os.X_OK):  # noqa: PTH112
            yield path.parent


def _programs() -> Iterator[Path]:
    """Yield the directories of the programs and libraries with which gong was started."""
    yield from map(Path, (sys.prefix, sys.base_prefix))
    for paths in path_of_services(), os.environ.get("PYTHONPATH", ""):
        yield from (Path(entry) for entry in paths.split(os.pathsep) if entry.startswith("/"))
