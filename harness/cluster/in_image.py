"""What a cluster needs of containers, and the images that a run chooses.

`gong.harness.containers` implements these interfaces, and is imported only for a system that has an image.
"""

from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext
from contextvars import ContextVar
from pathlib import Path
from typing import Any, Final, NamedTuple, Protocol

from gong.harness.cluster.interface import Node, System

OUTPUT: Final = Path("/.gong/output")
"""Where a container writes its assertions. It is the only part of the run's logs that it sees."""
OUTPUT_SUFFIX: Final = ".output"


class ServerContainer(Protocol):
    """The container in which a server runs."""

    hostname: str

    @property
    def health_check(self) -> object:
        """Its health check, or None."""

    @property
    def health_problem(self) -> str:
        """How the latest health check of this launch has failed, or ""."""

    @property
    def must_be_healthy(self) -> bool:
        """Whether another service waits for its health check."""

    @property
    def has_image(self) -> bool:
        """Whether it has the files of an image instead of those of this machine."""

    @property
    def runs_as_init(self) -> bool:
        """Whether its command is process 1."""

    def ignore_health_check(self) -> None:
        """Treat it as a container without a health check from now on."""

    def default_variables(self) -> dict[str, str]:
        """Return the variables that it has with an image, unless they are overridden."""

    def write_plan(self, variables: Mapping[str, str]) -> Path:
        """Return the file from which a keeper launches it with exactly these variables."""

    def output_in(self, logs: Path) -> Path:
        """Return the directory that it sees at `OUTPUT`."""


class Containers(Protocol):
    """The containers of an adapter's nodes."""

    def instance_for(self, node: Node) -> ServerContainer:
        """Return the container for the node's next launch, with its mounts. Raises StartError."""

    def stop_signal_for(self, node: Node) -> int:
        """Return the signal that asks the node's server to stop."""


class DeclaredImage(ABC):
    """The base class of `gong.ContainerImage`."""

    @abstractmethod
    def find(self, versions: Sequence[str]) -> Mapping[str, Any]:
        """Return the images of all versions, by their names. Raises InputError."""

    @abstractmethod
    def _mounted(
        self, images: Mapping[str, Any], nodes: Sequence[Node], run: Path
    ) -> AbstractContextManager[Containers]:
        """Mount the files of each node. `images` is the result of `find`."""


def image_of(system: System) -> DeclaredImage | None:
    """Return the image of an adapter. One that calls `docker run` may use that name for a string."""
    image = getattr(system, "image", None)
    return image if isinstance(image, DeclaredImage) else None


def open_containers(
    system: System, images: Mapping[str, object], nodes: Sequence[Node], run: Path
) -> AbstractContextManager[Containers | None]:
    """Mount the files of each node, if the adapter has an image. Raises StartError."""
    if (declared := image_of(system)) is None:
        return nullcontext()
    return declared._mounted(images, nodes, run)  # noqa: SLF001 - users see the public names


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
