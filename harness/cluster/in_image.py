"""What the core knows about containers: the image of an adapter, and the images that a run chooses.

`gong.harness.containers` does the work, and is imported only for a system that has an image.
"""

import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext
from contextvars import ContextVar
from os import PathLike
from pathlib import Path
from typing import Final, NamedTuple

from gong.harness.cluster.interface import Node, System
from gong.harness.errors import InputError
lazy from gong.harness.containers.images import Image, Wanted, find_images, source_of
lazy from gong.harness.containers.nodes import NodeContainers, mount_containers

OUTPUT: Final = Path("/.gong/output")
"""Where a container writes its assertions. It is the only part of the run's logs that it sees."""
OUTPUT_SUFFIX: Final = ".output"
_VERSION: Final = "{version}"


class ContainerImage:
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


def image_of(system: System) -> ContainerImage | None:
    """Return the image of an adapter. One that calls `docker run` may use that name for a string."""
    image = getattr(system, "image", None)
    return image if isinstance(image, ContainerImage) else None


def open_containers(
    system: System, images: Mapping[str, Image], nodes: Sequence[Node], run: Path
) -> AbstractContextManager[NodeContainers | None]:
    """Mount the files of each node, if the adapter has an image. Raises StartError."""
    if (declared := image_of(system)) is None:
        return nullcontext()
    return mount_containers(declared, images, nodes, run)


class ImageChoice(NamedTuple):
    """The arguments of `choosing_images`."""

    directory: Path | None
    ids: Mapping[str, str]


_choice: Final[ContextVar[ImageChoice | None]] = ContextVar("choice of images", default=None)


@contextmanager
def choosing_images(*, directory: Path | None, ids: Mapping[str, str]) -> Iterator[None]:
    """Override the images of the tests that are defined in the block.

    `directory` is the option `--images`. `ids` has the ID that each name stands for.
    """
    token = _choice.set(ImageChoice(directory, ids))
    try:
        yield
    finally:
        _choice.reset(token)


def chosen_images() -> ImageChoice | None:
    """Return the choice of the innermost `choosing_images`, if there is one."""
    return _choice.get()
