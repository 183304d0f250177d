"""Record the IDs of a run's images, so that its other processes and its replays use the same ones."""

from collections.abc import Iterator, Mapping
from contextlib import AbstractContextManager
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from gong.harness.cluster.in_image import choosing_images
from gong.harness.errors import InputError
from gong.harness.formatting.text import short_id
from gong.harness.planning.options import PartialOptions, RunOptions
from gong.harness.run.checks.findings import Finding, Level

if TYPE_CHECKING:
    from gong.harness.containers.images import Image


def images_chosen_by(given: PartialOptions) -> AbstractContextManager[None]:
    """Apply the options of a run to the systems that are defined or loaded in the block."""
    images = given.get("images")
    directory = Path(images).absolute() if images else None
    return choosing_images(directory=directory, ids=dict(given.get("image_ids", ())))


def with_image_ids(options: RunOptions, images: "Mapping[str, Image]") -> RunOptions:
    """Return the options with the images that the system has. Raises InputError."""
    if options.images and not images:
        raise InputError(
            "--images: the system has no containers; expected a stack from a Compose file, or an "
            "adapter with an `image`"
        )
    return replace(
        options,
        images=options.images and str(Path(options.images).absolute()),
        image_ids=tuple((name, image.id) for name, image in sorted(images.items())),
    )


def check_images(images: "Mapping[str, Image]", *, is_replay: bool) -> Iterator[Finding]:
    """Warn about images that do not have the current code."""
    if not images:
        return
    from gong.harness.containers.images import has_moved  # noqa: PLC0415 - few runs need it

    for image in images.values():
        if is_replay and has_moved(image):
            yield Finding(
                Level.WARNING,
                f"{image.name} is now another image, but the replay has used that of its run "
                f"({short_id(image.id)}); to check a fix with the new image, add --search SECONDS",
            )
        elif warning := image.warning:
            yield Finding(Level.WARNING, warning)
