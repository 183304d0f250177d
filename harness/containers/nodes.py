"""Run the command of an adapter in a container image, with one container for each node."""

import os
import shutil
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path

from gong.harness.cluster.interface import Node
from gong.harness.containers.container import Bind, Container, File, Mount, Volume
from gong.harness.containers.images import Image
from gong.harness.containers.instance import Instance
from gong.harness.containers.views import STORAGE, mounted
from gong.harness.errors import StartError
from gong.harness.virtual.supervised import is_sandboxed


class NodeContainers:
    """The containers of an adapter's nodes. Created by `mount_containers`."""

    def __init__(
        self,
        images: Mapping[str, Image],
        nodes: Sequence[Node],
        run: Path,
        *,
        user: str,
        name_for: Callable[[str], str],
    ) -> None:
        self._images, self._run, self._user, self._name_for = images, run, user, name_for
        self.instances = {
            (node.number, name): Instance(f"{node.name}-{index}", self._container(node, image))
            for node in nodes
            for index, (name, image) in enumerate(images.items())
        }

    def _container(self, node: Node, image: Image) -> Container:
        hosts = ["127.0.0.1 localhost", *(f"{each.host} {each.name}" for each in node.all)]
        mounts: list[Mount] = [
            Bind(str(node.data), node.data),
            File("/etc/hosts", "".join(f"{line}\n" for line in hosts).encode()),
        ]
        for target in image.config.volumes:
            seed = image.resolve(target)
            mounts.append(Volume(target=target, seed=seed if seed.is_dir() else None))
        return Container(
            files=image,
            mounts=mounts,
            directory=str(node.data),
            account=image.account(self._user),
            hostname=node.name,
        )

    def instance_for(self, node: Node) -> Instance:
        """Return the container for the node's next launch, with its mounts. Raises StartError."""
        instance = self.instances[node.number, self._name_for(node.version)]
        image, account = instance.container.image, instance.container.account
        assert image is not None
        assert account is not None
        if image.has_owners:
            _hand_over(node.data, account.uid, account.gid)

        def place_of(volume: Volume) -> Path:
            return node.data / "volumes" / volume.target.strip("/").replace("/", "-")

        instance.prepare_mounts(place_of, self._run / "logs")
        return instance

    def stop_signal_for(self, node: Node) -> int:
        """Return the signal that asks the node's server to stop."""
        return self._images[self._name_for(node.version)].config.stop_signal


@contextmanager
def mount_containers(
    images: Mapping[str, Image],
    nodes: Sequence[Node],
    run: Path,
    *,
    user: str,
    name_for: Callable[[str], str],
) -> Iterator[NodeContainers]:
    """Mount the files of each node. `name_for` gives the image of a version. Raises StartError."""
    if not (images and is_sandboxed()):
        raise StartError("an adapter with an image works only with `gong run` and `gong.run`")
    with ExitStack() as stack:
        stack.callback(shutil.rmtree, STORAGE, ignore_errors=True)
        containers = NodeContainers(images, nodes, run, user=user, name_for=name_for)
        stack.enter_context(mounted([each.create_view() for each in containers.instances.values()]))
        yield containers


def _hand_over(data: Path, uid: int, gid: int) -> None:
    """Give the server's user the files that the adapter has written as root."""
    for path in (data, *data.rglob("*")) if uid else ():
        if path.lstat().st_uid == 0:
            os.lchown(path, uid, gid)
