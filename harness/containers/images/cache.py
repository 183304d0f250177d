"""Keep unpacked images in the user's cache.

    ID/root           the files of an image
    ID/entry.json     its configuration
    ID/in-use         a file that each process which uses the image has locked
    layers/           the files of each layer, which the images share
    notes/            what is slow to find out again, such as the contents of an archive
    unfinished/       the work of the process that holds `lock`

Invariant: an image appears and disappears by a rename, so the directory of an ID is always complete.
"""

import fcntl
import hashlib
import os
import shutil
import sys
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

import msgspec
lazy from rich import console, progress

from gong.harness.concurrency.interrupts import Termination
from gong.harness.containers.images.archives import Archive, Listed
from gong.harness.containers.images.configuration import Description, describe
from gong.harness.containers.images.image import Image
from gong.harness.containers.images.kept_layers import KeptLayer
from gong.harness.containers.images.layers import Tree
from gong.harness.containers.images.names import is_id
from gong.harness.containers.images.streams import require_within_limit
from gong.harness.errors import InputError
from gong.harness.files.stored_json import read_json
from gong.harness.virtual.supervised import is_sandboxed
from gong.user_directories import cache_directory

BYTES_MAX: Final = 30 * 10**9
_ENTRY: Final = "entry.json"
_IN_USE: Final = "in-use"
_used: Final[dict[Path, int]] = {}
"""The descriptors of the `in-use` files that this process has locked until it ends."""


class Entry(msgspec.Struct, frozen=True, kw_only=True):
    """What the cache knows about an image."""

    id: str
    name: str
    """The name under which the image was unpacked."""
    size_bytes: int
    has_owners: bool
    description: Description


def directory() -> Path:
    """Return the cache."""
    return cache_directory("images")


def created_directory() -> Path:
    """Return the cache, after creating it if necessary. Raises InputError."""
    path = directory()
    try:
        # Images hold secrets and world-writable directories, so other users must stay out.
        path.mkdir(mode=0o700, parents=True, exist_ok=True)
        (path / "notes").mkdir(exist_ok=True)
        if not (tag := path / "CACHEDIR.TAG").exists():  # backup programs skip such a directory
            tag.write_text("Signature: 8a477f597d28d172789f06886806bc55\n")
    except OSError as error:
        raise InputError(
            f"cannot create {path} for unpacked images: {error.strerror}; set XDG_CACHE_HOME to a "
            "writable directory"
        ) from error
    return path


def entries() -> list[Entry]:
    """Return all images in the cache, ordered by their names. Raises InputError."""
    found = map(_read_entry, directory().glob(f"*/{_ENTRY}"))
    return sorted(found, key=lambda entry: (entry.name, entry.id))


def load(image_id: str, name: str) -> Image | None:
    """Return an image if the cache has it, and keep `remove` from deleting it. Raises InputError."""
    place = _place_of(image_id)
    if not (is_sandboxed() or _mark_as_used(place)) or not (place / _ENTRY).exists():
        return None
    entry = _read_entry(place / _ENTRY)
    return Image(
        id=image_id,
        name=name,
        root=place / "root",
        config=entry.description.config,
        has_owners=entry.has_owners,
        created=entry.description.created,
    )


@contextmanager
def workspace() -> Iterator[Path]:
    """Wait until no other process changes the cache, and yield an empty directory in it."""
    cache = created_directory()
    with (cache / "lock").open("w") as lock, Termination():
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            sys.stderr.write("Waiting for another gong process, which is unpacking an image.\n")
            fcntl.flock(lock, fcntl.LOCK_EX)
        unfinished = cache / "unfinished"
        with suppress(FileNotFoundError):  # it exists if its process was killed
            shutil.rmtree(unfinished)
        try:
            unfinished.mkdir()
            yield unfinished
        finally:
            shutil.rmtree(unfinished, ignore_errors=True)


def store(archive: Archive, image: Listed, name: str, work: Path) -> None:
    """Unpack an image unless the cache has it. `work` is the caller's `workspace`."""
    if _place_of(image.id).exists():
        return
    description = describe(archive.read(image.config))
    if len(description.layer_digests) != len(image.layers):
        raise InputError("the manifest and the configuration of the image list different layers")
    require_within_limit(sum(map(archive.size_of, image.layers)))
    (building := work / "image").mkdir()
    tree, done = Tree(str(building / "root")), 0
    places = _layers_of(description, has_owners=tree.has_owners)
    layers = [*zip(image.layers, description.layer_digests, places, strict=True)]
    new = {place: archive.size_of(path) for path, _, place in layers if not place.exists()}
    with _progress(name, sum(new.values())) as show:
        for path, digest, place in layers:
            kept = KeptLayer(work / place.name if place in new else place)
            if not kept.directory.exists():
                with archive.open(path) as layer:
                    tree.unpack(layer, digest, kept, lambda: show(done + layer.tell()))  # noqa: B023 - it is called at once
                done += new[place]
            tree.apply(kept)
    tree.finish()
    entry = Entry(
        id=image.id,
        name=name,
        size_bytes=tree.size_bytes,
        has_owners=tree.has_owners,
        description=description,
    )
    (building / _ENTRY).write_bytes(msgspec.json.encode(entry))
    (building / _IN_USE).touch()
    for place in new:
        place.parent.mkdir(exist_ok=True)
        (work / place.name).rename(place)
    _make_room(entry, work)
    building.rename(_place_of(image.id))
    _remove_unused_layers(work)


def _layers_of(description: Description, *, has_owners: bool) -> list[Path]:
    """Return the places of the layers. The digests are hashed, because they may be any text."""
    keys = (ascii((digest, has_owners)).encode() for digest in description.layer_digests)
    return [directory() / "layers" / hashlib.sha256(key).hexdigest() for key in keys]


def _make_room(new: Entry, work: Path) -> None:
    """Remove the least recently used images beyond the limit. Shared layers count for each image."""
    total = new.size_bytes
    for entry in sorted(
        entries(), key=lambda each: -(_place_of(each.id) / _IN_USE).stat().st_mtime
    ):
        total += entry.size_bytes
        if total > BYTES_MAX and _place_of(entry.id) not in _used:
            _remove_unless_used(_place_of(entry.id), work)


def _remove_unless_used(place: Path, work: Path) -> bool:
    with (place / _IN_USE).open("a") as file:
        try:
            fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError, PermissionError:
            return False
        place.rename(work / place.name)
    return True


def _remove_unused_layers(work: Path) -> None:
    needed = {p for e in entries() for p in _layers_of(e.description, has_owners=e.has_owners)}
    for place in {*directory().glob("layers/*")} - needed:
        place.rename(work / place.name)


def remove_unused() -> tuple[int, int]:
    """Empty the cache. Return how many images were removed, and how many are in use and remain."""
    with workspace() as work:
        markers = sorted(directory().glob(f"*/{_IN_USE}"))
        removed = sum(_remove_unless_used(marker.parent, work) for marker in markers)
        _remove_unused_layers(work)
        (directory() / "notes").rename(work / "notes")
    return removed, len(markers) - removed


def recall[T](key: object, kind: type[T]) -> T | None:
    """Return what `remember` has stored, or None."""
    try:
        return msgspec.json.decode(_note(key).read_bytes(), type=kind)
    except OSError, msgspec.DecodeError:
        return None


def remember(key: object, value: object) -> None:
    """Store a note, if the cache is writable."""
    text = msgspec.json.encode(value)
    with suppress(OSError):
        if not (note := _note(key)).exists() or note.read_bytes() != text:
            with tempfile.NamedTemporaryFile(
                dir=created_directory() / "notes", delete=False
            ) as new:
                new.write(text)
            Path(new.name).replace(note)


def _note(key: object) -> Path:
    return directory() / "notes" / hashlib.sha256(ascii(key).encode()).hexdigest()


def _place_of(image_id: str) -> Path:
    if not is_id(image_id):
        raise InputError(f"{image_id!r:.80} is not the ID of an image; expected sha256:…")
    return directory() / image_id.removeprefix("sha256:")


def _read_entry(path: Path) -> Entry:
    return read_json(path, Entry, expected="an unpacked image, so run `gong images --clear`")


def _mark_as_used(place: Path) -> bool:
    """Lock an image's `in-use` file, and return whether there is one."""
    try:
        descriptor = os.open(place / _IN_USE, os.O_RDONLY)
    except OSError:
        return False
    if place in _used:  # closing any descriptor of a file releases its lock, so this comes first
        os.close(_used[place])
    _used[place] = descriptor
    fcntl.lockf(descriptor, fcntl.LOCK_SH)
    with suppress(OSError):  # the cache may be read-only
        os.utime(descriptor)
    return True


@contextmanager
def _progress(name: str, total_bytes: int) -> Iterator[Callable[[int], None]]:
    """Yield a function that shows how many bytes have been read."""
    sys.stderr.write(f"Unpacking {name} ({total_bytes / 1e6:,.0f} MB) into gong's cache.\n")
    if not sys.stderr.isatty():
        yield lambda _: None
        return
    columns = progress.BarColumn(), progress.DownloadColumn(), progress.TimeRemainingColumn()
    with progress.Progress(*columns, console=console.Console(stderr=True), transient=True) as bar:
        task = bar.add_task(name, total=total_bytes)
        yield lambda done: bar.update(task, completed=done)
