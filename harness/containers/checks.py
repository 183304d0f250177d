"""The hints that containers add to a run."""

from collections.abc import Iterator, Mapping

from gong.harness.containers.images import Image, has_moved
from gong.harness.formatting.text import short_id


def image_hints(images: Mapping[str, Image], *, is_replay: bool) -> Iterator[str]:
    """Name the images that may not have the current code. A checkout changes the times of files too."""
    for image in images.values():
        if is_replay and has_moved(image):
            yield (
                f"{image.name} is now another image, but the replay has used that of its run "
                f"({short_id(image.id)}); to check a fix with the new image, add --search SECONDS"
            )
        else:
            yield image.staleness
