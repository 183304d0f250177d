"""List the images in a `docker save` archive or an OCI layout, and open their layers.

Either may be a tar file or a directory, and the tar file may be compressed.
"""

import hashlib
import posixpath
import tarfile
import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from itertools import islice
from pathlib import Path
from typing import IO, Final

import msgspec
from msgspec import Struct

from gong.harness.containers.images.configuration import describe
from gong.harness.containers.images.names import is_id, is_name, parse_name
from gong.harness.containers.images.streams import (
    BLOCK_BYTES,
    BoundedHeader,
    require_within_limit,
)
from gong.harness.errors import InputError
from gong.history.files.compression import decompressed

_SUFFIXES: Final = (".tar", ".tar.gz", ".tgz", ".tar.zst", ".tar.xz", ".tar.bz2")
_DOCKER_LIST: Final = "manifest.json"
_OCI_LIST: Final = "index.json"
_JSON_BYTES_MAX: Final = 8 << 20
_MANIFESTS_MAX: Final = 10_000
_MEMBERS_MAX: Final = 100_000


class Listed(Struct, frozen=True, kw_only=True):
    """An image in an archive."""

    id: str
    names: list[str]
    """The tagged names, and the digests of the manifests that lead to the image."""
    platform: str
    config: str
    layers: list[str]
    """These two are paths in the archive."""


class _Saved(Struct, rename="pascal"):
    config: str
    repo_tags: list[str] | None = None
    layers: list[str] | None = None


class _Descriptor(Struct):
    digest: str
    annotations: dict[str, str] | None = None

    @property
    def path(self) -> str:
        if not is_id(self.digest):
            raise InputError(f"{self.digest!r:.80} is not a digest; expected sha256:…")
        return f"blobs/{self.digest.replace(':', '/')}"


class _Manifest(Struct):
    """The manifest of an image, or an index of further manifests."""

    manifests: list[_Descriptor] | None = None
    config: _Descriptor | None = None
    layers: list[_Descriptor] | None = None


def may_have_images(path: Path) -> bool:
    """Return whether a file or a directory looks like an archive or a layout."""
    if path.is_dir():
        return (path / "oci-layout").is_file() or (path / "repositories").is_file()
    if not path.is_file():
        return False
    if path.name.endswith(_SUFFIXES):
        return True
    with path.open("rb") as file:
        return file.read(262).endswith(b"ustar")


class Archive:
    """The files of an archive or a layout. Use it inside `streams.reading`."""

    def __init__(
        self, path: Path, sizes: dict[str, int], opener: Callable[[str], IO[bytes] | None]
    ) -> None:
        self._stem = path.name.partition(".")[0]
        self._sizes, self._opener = sizes, opener

    def size_of(self, name: str) -> int:
        """Return the size of a file."""
        if (name := posixpath.normpath(name)) not in self._sizes:
            raise tarfile.ReadError(f"it lacks {name!r:.100}")
        return self._sizes[name]

    def open(self, name: str) -> IO[bytes]:
        """Open a file, which the caller closes."""
        self.size_of(name)
        file = self._opener(posixpath.normpath(name))
        assert file is not None
        return file

    def read(self, name: str) -> bytes:
        """Return a small file. If its name is a digest, the contents are compared with that."""
        if self.size_of(name) > _JSON_BYTES_MAX:
            raise InputError(f"{name!r:.100} is larger than {_JSON_BYTES_MAX >> 20} MB")
        with self.open(name) as file:
            contents = file.read()
        claimed = f"sha256:{posixpath.basename(name).removesuffix('.json')}"
        if is_id(claimed) and claimed != _digest(contents):
            raise tarfile.ReadError(f"a file does not have its digest {claimed:.19}")
        return contents

    def images(self) -> list[Listed]:
        """Return all images. Since version 25, Docker lists each of them in both formats."""
        found = []
        if _DOCKER_LIST in self._sizes:
            for saved in self._decode(_DOCKER_LIST, list[_Saved]):
                names = _tagged(saved.repo_tags or [])
                found.append(self._listed(saved.config, saved.layers or [], names))
        if _OCI_LIST in self._sizes:
            found += self._images_of_index()
        return found

    def _images_of_index(self) -> Iterator[Listed]:
        entries = self._decode(_OCI_LIST, _Manifest).manifests or []
        pending = [(entry, [*self._names_of(entry), entry.digest]) for entry in entries]
        for number, (entry, names) in enumerate(pending):
            if number > _MANIFESTS_MAX:
                raise InputError(f"it has more than {_MANIFESTS_MAX:,} manifests")
            manifest = self._decode(entry.path, _Manifest)
            # An index names all platforms, even if only one of them has been pulled.
            present = (each for each in manifest.manifests or () if each.path in self._sizes)
            pending += [(each, [*names, each.digest]) for each in present]
            if manifest.config and (number < len(entries) or manifest.config.path in self._sizes):
                layers = [each.path for each in manifest.layers or ()]
                yield self._listed(manifest.config.path, layers, names)

    def _names_of(self, entry: _Descriptor) -> list[str]:
        annotations = entry.annotations or {}
        if name := annotations.get("io.containerd.image.name"):
            return _tagged([name])
        name = annotations.get("org.opencontainers.image.ref.name", "")
        if "/" in name or ":" in name:
            return _tagged([name])
        # By the specification this is only a tag, so the layout's own name is the repository.
        return _tagged([f"{self._stem}:{name or 'latest'}", *([] if name == "latest" else [name])])

    def _listed(self, config: str, layers: list[str], names: list[str]) -> Listed:
        text = self.read(config)
        platform = describe(text).platform
        return Listed(
            id=_digest(text), names=names, platform=platform, config=config, layers=layers
        )

    def _decode[T](self, name: str, kind: type[T]) -> T:
        try:
            return msgspec.json.decode(self.read(name), type=kind)
        except msgspec.DecodeError as error:
            raise InputError(f"{name} is invalid: {error}") from error


@contextmanager
def open_archive(path: Path, scratch: Path) -> Iterator[Archive]:
    """Open an archive or a layout. A compressed one needs space in the directory `scratch`."""
    if path.is_dir():
        files = (each for pattern in ("*", "*/*", "blobs/*/*") for each in path.glob(pattern))
        sizes = {str(f.relative_to(path)): f.stat().st_size for f in files if f.is_file()}
        yield Archive(path, sizes, lambda name: (path / name).open("rb"))
        return
    with ExitStack() as opened:
        file: IO[bytes] = opened.enter_context(path.open("rb"))
        if (contents := decompressed(file)) is not file:  # the layers are not read in their order
            file = opened.enter_context(tempfile.TemporaryFile(dir=scratch))
            while block := contents.read(BLOCK_BYTES):
                file.write(block)
                require_within_limit(file.tell())
            file.seek(0)
        archive = opened.enter_context(tarfile.TarFile(fileobj=file, tarinfo=BoundedHeader))
        members = _files_of(archive)
        file.seek(archive.offset)
        if file.read(tarfile.BLOCKSIZE) != bytes(tarfile.BLOCKSIZE):
            raise tarfile.ReadError("it has no end marker")
        sizes = {name: member.size for name, member in members.items()}
        yield Archive(path, sizes, lambda name: archive.extractfile(members[name]))


def _files_of(archive: tarfile.TarFile) -> dict[str, tarfile.TarInfo]:
    """Return the regular files by their names. Docker stores a repeated layer as a link."""
    members = {posixpath.normpath(each.name): each for each in islice(archive, _MEMBERS_MAX)}
    if len(members) == _MEMBERS_MAX:
        raise InputError("it has too many files to be an archive of images")
    files = {name: member for name, member in members.items() if member.isreg()}
    for name, member in members.items():
        if member.issym() or member.islnk():
            start = posixpath.dirname(name) if member.issym() else ""
            if target := files.get(posixpath.normpath(posixpath.join(start, member.linkname))):
                files[name] = target
    return files


def _tagged(names: list[str]) -> list[str]:
    references = (parse_name(name) for name in names if is_name(name))
    return [each.tagged if each.tag or not each.digest else each.digest for each in references]


def _digest(contents: bytes) -> str:
    return f"sha256:{hashlib.sha256(contents).hexdigest()}"
