"""The places from which images come: Docker, Podman, and a directory of archives."""

import re
import shutil
import subprocess
from collections.abc import Callable, Sequence
from functools import cached_property, partial
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from gong.harness.containers.images import cache
from gong.harness.containers.images.archives import Listed, may_have_images, open_archive
from gong.harness.containers.images.configuration import own_platform, platform_name
from gong.harness.containers.images.names import is_id, parse_name
from gong.harness.containers.images.streams import reading, require_within_limit
from gong.harness.errors import InputError, as_input_error

ENGINES: Final = ("docker", "podman")
_ANSWER_TIMEOUT_S: Final = 30
_NO_SUCH_IMAGE: Final = re.compile(
    r"(?i)no such (image|object)|image not known|failed to find image"
)


class Offer(NamedTuple):
    """An image that a supplier has."""

    id: str | None
    """None if the ID is only known after unpacking."""
    unpack: Callable[[str], str]
    """Puts the image into the cache under a name, and returns its ID. Raises InputError."""


class Directory:
    """The archives and the OCI layouts in a directory, or a single one of them."""

    def __init__(self, path: Path) -> None:
        self._path = path

    @cached_property
    def _contents(self) -> list[tuple[Path, Listed]]:
        with reading(self._path):
            is_single = may_have_images(self._path)
            paths = [self._path] if is_single else sorted(self._path.iterdir())
        return [(path, image) for path in paths for image in _images_in(path)]

    def find(self, name: str) -> Offer | None:
        """Look for a name, a digest or an ID. Raises InputError."""
        for key in _keys_of(name):
            if found := [(p, each) for p, each in self._contents if key in (each.id, *each.names)]:
                ours = _for_this_machine(name, [each for _, each in found])
                paths = {each.id: path for path, each in reversed(found) if each in ours}
                if len(paths) > 1:
                    files = " and ".join(sorted({str(path) for path in paths.values()}))
                    raise InputError(f"{name} names different images in {files}; keep only one")
                path, image = next((path, each) for path, each in found if each in ours)
                return Offer(image.id, partial(self._unpack, path, image))
        return None

    def what_is_there(self) -> str:
        """Describe the contents, for an error about missing images."""
        names = sorted({n for _, image in self._contents for n in image.names if not is_id(n)})
        if not names:
            return "It has no archive or OCI layout with a named image"
        return f"It has {', '.join(names[:20])}" + (" and others" if names[20:] else "")

    @staticmethod
    def _unpack(path: Path, image: Listed, name: str) -> str:
        with cache.workspace() as work, reading(path), open_archive(path, work) as archive:
            cache.store(archive, image, name, work)
        return image.id


class _Inspected(msgspec.Struct, rename="pascal"):
    id: str
    os: str = ""
    architecture: str = ""
    size: int = 0


class Engine:
    """Docker or Podman. gong only reads its images, and never pulls or builds one."""

    def __init__(self, program: str) -> None:
        self.program = program
        self.problem = ""
        """Why the engine has not answered. It is then not asked again."""

    def find(self, name: str) -> Offer | None:
        """Look for a name, a digest or an ID. Raises InputError."""
        if (answer := self.ask("image", "inspect", name)) is None:
            return None
        with as_input_error(ValueError, where=f"the output of `{self.program} image inspect`"):
            (found,) = msgspec.json.decode(answer, type=tuple[_Inspected])
        # With containerd's image store, Docker shows the digest of a manifest as the ID.
        own_id = f"sha256:{found.id.removeprefix('sha256:')}"
        if not is_id(own_id):
            raise InputError(f"`{self.program} image inspect` shows {found.id!r:.80} as an ID")
        if found.architecture and found.os:
            _require_own_platform(name, [platform_name(found.os, found.architecture)])
        with as_input_error(InputError, where=name):
            require_within_limit(found.size)
        return Offer(cache.recall(("ID", own_id), str), partial(self._unpack, own_id))

    def ask(self, *arguments: str) -> bytes | None:
        """Return the output of a quick command, or None if it fails."""
        if self.problem:
            return None
        try:
            done = self._run(*arguments, timeout_s=_ANSWER_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            self.problem = f"{self.program} did not answer within {_ANSWER_TIMEOUT_S} s"
        except OSError as error:
            self.problem = f"{self.program} cannot be started: {error.strerror}"
        else:
            if done.returncode == 0:
                return done.stdout
            if not _NO_SUCH_IMAGE.search(_complaint(done)):
                self.problem = f"{self.program} failed: {_complaint(done)}"
        return None

    def _unpack(self, own_id: str, name: str) -> str:
        with cache.workspace() as work, reading(f"the image {name} from {self.program}"):
            saved = work / "saved.tar"
            # The ID is saved instead of the name, which a build might move meanwhile.
            done = self._run("image", "save", "--output", str(saved), own_id, timeout_s=None)
            if done.returncode != 0:
                raise InputError(f"`{self.program} image save` failed: {_complaint(done)}")
            with open_archive(saved, work) as archive:
                if not (images := archive.images()):
                    raise InputError(f"`{self.program} image save` wrote no image")
                image = _for_this_machine(name, images)[0]
                cache.store(archive, image, name, work)
        cache.remember(("ID", own_id), image.id)
        return image.id

    def _run(self, *arguments: str, timeout_s: float | None) -> subprocess.CompletedProcess[bytes]:
        return subprocess.run(  # noqa: S603 - names have been validated, and none starts with a dash
            [self.program, *arguments],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=timeout_s,
            check=False,
        )


def installed_engines() -> list[Engine]:
    """Return the engines that are on the PATH."""
    return [Engine(program) for program in ENGINES if shutil.which(program)]


def _complaint(done: subprocess.CompletedProcess[bytes]) -> str:
    words = done.stderr.decode(errors="replace").split()
    return " ".join(words)[-300:].rstrip(".") or f"its exit status was {done.returncode}"


def _images_in(path: Path) -> list[Listed]:
    """List an archive. The result is remembered, because a compressed one must be read in full."""
    with reading(path):
        if not may_have_images(path):
            return []
        status = path.stat()
        key = ("archive", str(path), status.st_size, status.st_mtime_ns, status.st_ctime_ns)
        if path.is_file() and (known := cache.recall(key, list[Listed])) is not None:
            return known
    scratch = cache.created_directory()
    with reading(path), open_archive(path, scratch) as archive:
        images = archive.images()
    if path.is_file():
        cache.remember(key, images)
    return images


def _keys_of(name: str) -> list[str]:
    """Return what `Listed.names` may have for a name, with the best match first."""
    if is_id(name):
        return [name]
    reference = parse_name(name)
    if reference.digest:
        return [reference.digest]
    return [reference.tagged, f"localhost/{reference.tagged}"]  # Podman's name for what it builds


def _for_this_machine(name: str, images: Sequence[Listed]) -> list[Listed]:
    _require_own_platform(name, [image.platform for image in images])
    return [image for image in images if image.platform == own_platform()]


def _require_own_platform(name: str, platforms: Sequence[str]) -> None:
    if (own := own_platform()) not in platforms:
        # Attestations, such as a list of the image's packages, have the platform unknown/unknown.
        others = sorted({each for each in platforms if each != "unknown/unknown"} or platforms)
        raise InputError(
            f"the image {name} is for {', '.join(others):.100}, but this machine is {own}; pull or "
            f"build it with --platform {own}"
        )
