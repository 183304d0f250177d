"""Find the images that a test names, or those that a stored run has used.

Images are unpacked outside virtual time. A process under the supervisor loads its test again, and
must then get the same images, so `choosing_images` tells it their IDs.
"""

import shlex
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from os import PathLike
from pathlib import Path

from gong.harness.cluster.in_image import chosen_images
from gong.harness.containers.images import cache
from gong.harness.containers.images.image import Image, ImageSource
from gong.harness.containers.images.names import is_id, parse_name
from gong.harness.containers.images.suppliers import (
    ENGINES,
    Directory,
    Engine,
    Offer,
    installed_engines,
)
from gong.harness.errors import InputError
from gong.harness.formatting.text import short_id
from gong.harness.virtual.supervised import is_sandboxed


@dataclass(frozen=True)
class Wanted:
    """An image that a test needs."""

    name: str
    command: str = ""
    """The arguments with which an engine gets the image, if they are not `pull NAME`."""
    sources: Sequence[Path] = ()
    """The Dockerfile and the context, if the image is built."""
    aliases: Sequence[str] = ()
    """Other names that the image may have."""


def are_chosen(images: Mapping[str, Image]) -> bool:
    """Return whether images that were found earlier agree with the current `choosing_images`."""
    if (choice := chosen_images()) is None:
        return True
    if choice.directory and not images:
        return False
    return all(choice.ids.get(name, image.id) == image.id for name, image in images.items())


def source_of(images: object, base: Path) -> ImageSource | None:
    """Interpret a test's argument `images`, unless `--images` overrides it. Raises InputError."""
    if not isinstance(images, bool | str | PathLike | None) or images == "":
        raise InputError(f"images is {images!r:.60}; expected True, or a directory of archives")
    if (choice := chosen_images()) and choice.directory:
        return choice.directory
    if isinstance(images, bool | None):
        return images or None
    return (base / Path(images).expanduser()).absolute()


def find_images(wanted: Iterable[Wanted], source: ImageSource) -> dict[str, Image]:
    """Return the images by their names, and unpack those that the cache lacks.

    Raises InputError, which lists all missing images. Nothing is unpacked in that case.
    """
    by_name: dict[str, Wanted] = {}
    for each in wanted:  # one service may build the image that another one names
        if each.sources or each.name not in by_name:
            by_name[each.name] = each
    ids = choice.ids if (choice := chosen_images()) else {}
    if is_sandboxed():
        found = {name: _unpacked_earlier(name, ids.get(name), source) for name in by_name}
    else:
        found = _unpack_all([*by_name.values()], ids, source)
    return {
        name: replace(
            found[name], sources=(*each.sources,), aliases=(*each.aliases,), origin=source
        )
        for name, each in by_name.items()
    }


def has_moved(image: Image) -> bool:
    """Return whether the name of an image is known to stand for another image now."""
    try:
        offer = _first_offer(_suppliers_of(image.origin), [image.name, *image.aliases])
    except InputError:  # a replay that finds its images in the cache needs no archives
        return False
    return offer is not None and offer.id != image.id


def _suppliers_of(source: ImageSource) -> Sequence[Engine | Directory]:
    return installed_engines() if source is True else [Directory(source)]


def _unpacked_earlier(name: str, image_id: str | None, source: ImageSource) -> Image:
    """A pytest test has no stored IDs, and gets what its name stood for when it was collected."""
    image_id = image_id or cache.recall(("name", name, str(source)), str)
    if image_id is None or (image := cache.load(image_id, name)) is None:
        raise InputError(
            f"the image {name} is not in {cache.directory()}, and gong does not unpack images in "
            "virtual time; define the system at the top level of its module"
        )
    return image


def _unpack_all(
    wanted: Sequence[Wanted], ids: Mapping[str, str], source: ImageSource
) -> dict[str, Image]:
    suppliers = _suppliers_of(source)
    found: dict[str, Image] = {}
    offers: dict[str, Offer] = {}
    for each in wanted:
        name, image_id = each.name, ids.get(each.name)
        if image_id and (image := cache.load(image_id, name)):
            found[name] = image
        elif offer := _first_offer(suppliers, [*filter(None, [image_id]), name, *each.aliases]):
            offers[name] = offer
        elif image_id:
            raise _gone(name, image_id, source)
    if missing := [each for each in wanted if each.name not in found.keys() | offers.keys()]:
        raise InputError(_how_to_get(missing, source, suppliers))
    for name, offer in offers.items():
        found[name] = _accept(offer, name, ids.get(name), source)
        if name not in ids:
            cache.remember(("name", name, str(source)), found[name].id)
    return found


def _first_offer(suppliers: Sequence[Engine | Directory], names: Sequence[str]) -> Offer | None:
    for name in names:
        if not is_id(name):
            parse_name(name)
        for supplier in suppliers:
            if offer := supplier.find(name):
                return offer
    return None


def _accept(offer: Offer, name: str, required_id: str | None, source: ImageSource) -> Image:
    if required_id and offer.id not in (None, required_id):
        raise _gone(name, required_id, source)
    image = cache.load(offer.id, name) if offer.id else None
    image = image or cache.load(offer.unpack(name), name)
    if image is None:
        raise InputError(f"the image {name} was removed from the cache while gong unpacked it")
    if required_id not in (None, image.id):
        raise _gone(name, required_id, source)
    return image


def _gone(name: str, image_id: str, source: ImageSource) -> InputError:
    place = "Docker or Podman" if source is True else source
    return InputError(
        f"the run used the image {name} with the ID {short_id(image_id)}, which is neither in "
        f"gong's cache nor in {place}; pass --images with a directory that has it, or add --search "
        "SECONDS to try the run's steps with the current image"
    )


def _how_to_get(
    missing: Sequence[Wanted], source: ImageSource, suppliers: Sequence[Engine | Directory]
) -> str:
    engines = [each for each in suppliers if isinstance(each, Engine)]
    names = ", ".join(each.name for each in missing)
    working = [each.program for each in engines if not each.problem]
    program = (working or [each.program for each in installed_engines()] or ENGINES)[0]
    commands = [f"{program} {each.command or f'pull {each.name}'}" for each in missing]
    remarks = [each.problem for each in engines if each.problem]
    if source is True:
        place = f" from {' and '.join(working)}" if working else ""
        if not working:
            remarks = [f"{why_no_engine(engines)}; without an engine, pass images=DIR"]
    else:
        place = f" from {source}"
        remarks += [each.what_is_there() for each in suppliers if isinstance(each, Directory)]
        folder = source if source.is_dir() else source.parent
        commands += [_saving_command(program, each.name, folder) for each in missing]
    sentences = [f"these images are missing{place}: {names}", *remarks]
    return f"{'. '.join(sentences)}. To get them, run: {' && '.join(dict.fromkeys(commands))}"


def _saving_command(program: str, name: str, folder: Path) -> str:
    file = folder / f"{name.translate(str.maketrans('/:@', '---'))}.tar"
    return f"{program} save --output {shlex.quote(str(file))} {name}"


def why_no_engine(engines: Sequence[Engine]) -> str:
    """Return why none of these engines has answered, or "" if one has."""
    if not all(each.problem for each in engines):
        return ""
    return "; ".join(each.problem for each in engines) or "neither Docker nor Podman is installed"
