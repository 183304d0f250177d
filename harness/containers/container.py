"""Describe a container: where its files come from, what is mounted in it, and who runs in it."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from gong.harness.containers.images import Account, HealthCheck, Image


@dataclass(frozen=True, slots=True)
class Bind:
    """A file or a directory of the run. The container's changes reach it."""

    target: str
    source: Path
    read_only: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Volume:
    """A directory that the run creates."""

    target: str
    name: str = ""
    """All containers that give a volume one name share it. Without a name, each has its own."""
    seed: Path | None = None
    """The directory whose owner and contents an empty volume gets."""
    replaces: Path | None = None
    """The source of the bind mount for which it stands. The test sees the volume there."""
    subpath: str = ""
    read_only: bool = False


@dataclass(frozen=True, slots=True)
class Tmpfs:
    """A directory that is empty at each start."""

    target: str
    mode: int = 0o1777


@dataclass(frozen=True, slots=True)
class File:
    """A file with given contents, such as a secret."""

    target: str
    contents: bytes = field(repr=False)
    mode: int = 0o444
    is_secret: bool = False


type Mount = Bind | Volume | Tmpfs | File


class Copy(NamedTuple):
    """A file or a directory of this machine, and the path at which a container has it."""

    target: str
    source: Path


@dataclass(frozen=True, slots=True, kw_only=True)
class Machine:
    """The files of this machine as those of a container, which changes only its own view of them."""

    copies: Sequence[Copy] = ()
    """What a Dockerfile would add. A later copy is merged into the earlier ones."""
    directories: Sequence[str] = ()
    """The further directories that exist, and that the container may change."""
    executables: Sequence[Path] = ()
    """The files whose copies may be executed, although the files themselves may not."""
    needed: Sequence[Path] = ()
    """The directories that stay visible under a mount, and in the container's own /tmp and /run."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Container:
    """Everything about a container except its command and its variables."""

    files: Image | Machine
    mounts: Sequence[Mount] = ()
    directory: str = "/"
    account: Account | None = None
    """By default, the container runs as the user of its image, or else as gong's user."""
    hostname: str = ""
    """By default, this is the name of the instance."""
    read_only: bool = False
    health_check: HealthCheck | None = None
    must_be_healthy: bool = True
    """Whether the run ends if the container never passes its health check."""
    has_open_input: bool = False
    shared_memory_bytes: int = 64 << 20
    """The size of /dev/shm. The default is Docker's, and 0 is no limit."""
    has_own_ipc: bool = True
    follows_main_process: bool = True
    """Whether only the main process gets the stop signal, and its exit ends all other processes."""
    has_init: bool = False
    """Whether gong's keeper is process 1. It also is if the container does not follow its main process."""

    @property
    def image(self) -> Image | None:
        """The image, unless the container has the files of this machine."""
        return self.files if isinstance(self.files, Image) else None

    @property
    def named_volumes(self) -> list[str]:
        """The names of the volumes that it may share with others."""
        return [each.name for each in self.mounts if isinstance(each, Volume) and each.name]

    @property
    def sources(self) -> list[Path]:
        """The files and directories of this machine that are copied or mounted."""
        copies = self.files.copies if isinstance(self.files, Machine) else ()
        binds = [each for each in self.mounts if isinstance(each, Bind)]
        seeds = (each.replaces for each in self.mounts if isinstance(each, Volume) and each.seed)
        return [
            *(each.source for each in copies),
            *(each.source for each in binds),
            *filter(None, seeds),
        ]
