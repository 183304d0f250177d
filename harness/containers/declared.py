"""The image of an adapter. The code that finds and mounts images is imported only when a run needs it."""

import sys
from collections.abc import Mapping, Sequence
from contextlib import AbstractContextManager
from os import PathLike
from pathlib import Path
from typing import Final

from gong.harness.cluster.in_image import Containers, DeclaredImage
from gong.harness.cluster.interface import Node
from gong.harness.errors import InputError
lazy from gong.harness.containers.images import Image, Wanted, find_images, source_of
lazy from gong.harness.containers.nodes import mount_containers

_VERSION: Final = "{version}"


class ContainerImage(DeclaredImage):
    """The image in which an adapter's `command` runs. Assign it to the adapter's attribute `image`.

    Args:
        name: the image, such as "redis:7". `{version}` in it stands for `node.version`.
        images: True for Docker or Podman, or a directory of archives and OCI layouts.
        user: `USER[:GROUP]` of the image, if the command must not run as its default user.
    """

    def __init__(
        self, name: str, *, images: bool | str | PathLike[str] = True, user: str = ""
    ) -> None:
        self.name, self.images, self.user = name, images, str(user)
        self._base = Path(sys._getframe(1).f_code.co_filename).absolute().parent  # noqa: SLF001

    def name_for(self, version: str) -> str:
        """Return the name of the image that has a version of the server."""
        return self.name.replace(_VERSION, version)

    def find(self, versions: Sequence[str]) -> dict[str, Image]:
        """Return the images of all versions, by their names. Raises InputError."""
        if _VERSION in self.name and not versions:
            raise InputError(f"the image {self.name} needs the adapter's `versions`")
        wanted = [Wanted(self.name_for(str(each))) for each in versions or [""]]
        found = find_images(wanted, source_of(self.images, self._base) or True)
        for image in found.values():
            image.account(self.user)
        return found

    def _mounted(
        self, images: Mapping[str, Image], nodes: Sequence[Node], run: Path
    ) -> AbstractContextManager[Containers]:
        return mount_containers(images, nodes, run, user=self.user, name_for=self.name_for)
