"""The files of a Compose stack in one run: its containers, their volumes, and the shared project."""

import os
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Final

from gong.harness.applications.stack.deployment import Deployment
from gong.harness.applications.stack.private_files import PrivateFiles
from gong.harness.cluster.interface import Node
from gong.harness.cluster.network.interface import CLIENTS
from gong.harness.cluster.roles import Layout
from gong.harness.containers.container import Bind, File, Mount, Volume
from gong.harness.containers.instance import Instance, directory_for
from gong.harness.containers.views import WRITTEN
from gong.harness.virtual.supervisor import MOUNT_POINT

_LOGS: Final = MOUNT_POINT / "logs"
_HOSTS: Final = Path("/etc/hosts")


class Containers:
    """The containers of the nodes and of the jobs. They last until `files` is closed.

    The methods raise StartError.
    """

    def __init__(
        self, deployment: Deployment, layout: Layout, nodes: Sequence[Node], files: PrivateFiles
    ) -> None:
        self._layout, self._nodes = layout, nodes
        self._files = files
        self._owners: dict[Instance, Node | None] = {}
        self.by_name: dict[str, Instance] = {}
        """The container of each node, and of each job that has its own."""
        self.listeners: set[str] = set()
        """The nodes whose main port has been open."""
        for name, container in deployment.containers.items():
            owners: list[Node | None] = [nodes[n - 1] for n in layout.roles.get(name, ())]
            for node in owners or [None]:
                instance = Instance(node.name if node else name, container)
                self._owners[instance], self.by_name[instance.name] = node, instance
        if deployment.roles:  # the stack has a Compose file
            files.protect(deployment.protected, [each.create_view() for each in self._owners])
        for instance in self._owners:
            files.callback(instance.close)
        for volume in (each for each in deployment.volumes if not each.exists()):
            volume.mkdir(parents=True)
        files.make_executable(deployment.scripts)

    def first_of(self, name: str) -> Instance:
        """Return the container of a job, or of the first node of a role."""
        numbers = self._layout.roles.get(name)
        return self.by_name[self._nodes[numbers[0] - 1].name if numbers else name]

    def prepare_mounts(
        self,
        files_for: Callable[[int, Path | None], Mapping[Path, Path]],
        mounts_for: Callable[[Instance], Sequence[Mount]],
        *,
        shows_data: bool,
    ) -> None:
        """Create the volumes. `files_for` returns the files of a node's network; see `Surroundings`.

        With `shows_data`, a service from source sees its node's data directory.
        """
        for instance, node in self._owners.items():
            image = instance.container.image
            files = files_for(node.number if node else CLIENTS, image.root if image else None)
            further: list[Mount] = [
                Bind(str(target), source, read_only=True) for target, source in files.items()
            ]
            further += mounts_for(instance)
            further += _hosts_with(instance.hostname, files[_HOSTS])
            if node and not image and shows_data:
                node.data.mkdir(parents=True, exist_ok=True)
                further.append(Bind(str(node.data), node.data))
            instance.prepare_mounts(partial(self._place_of, instance), _LOGS, further)
        replacing = {
            mount.replaces: self._place_of(instance, mount)
            for instance in self._owners
            for mount in instance.container.mounts
            if isinstance(mount, Volume) and mount.replaces
        }
        for source, place in replacing.items():
            with suppress(OSError):  # the test could not have created it either
                source.mkdir(parents=True, exist_ok=True)
            if os.path.isdir(source):  # noqa: PTH112 - it never raises
                self._files.cover(source, place)

    def _place_of(self, instance: Instance, volume: Volume) -> Path:
        """Return a place on the disk of the only node that uses the volume, or else in memory."""
        name = directory_for(volume.name or f"{instance.name}{volume.target}")
        users = [instance]
        if volume.name:
            users = [each for each in self._owners if volume.name in each.container.named_volumes]
        nodes = [node for each in users if (node := self._owners[each])]
        return (nodes[0].data if len(nodes) == 1 else WRITTEN) / "volumes" / name


def _hosts_with(hostname: str, hosts: Path) -> Iterator[File]:
    """Yield another hosts file if a container without its own network could not look itself up."""
    if hostname.lower() not in (text := hosts.read_text()).split():
        yield File(str(_HOSTS), f"{text}127.0.0.1 {hostname}\n".encode())
