"""The checks that containers add to a run."""

from collections.abc import Iterator, Mapping

from gong.findings import Finding
from gong.harness.containers.images import Image, has_moved
from gong.harness.formatting.text import short_id
from gong.harness.run.checks.findings import hints


def check_images(images: Mapping[str, Image], *, is_replay: bool) -> Iterator[Finding]:
    """Name the images that may not have the current code. A checkout changes the times of files too."""
    for image in images.values():
        if is_replay and has_moved(image):
            text = (
                f"{image.name} is now another image, but the replay has used that of its run "
                f"({short_id(image.id)}); to check a fix with the new image, add --search SECONDS"
            )
            yield from hints([text])
        else:
            yield from hints([image.staleness])
