"""Find container images, and keep each of them unpacked in the user's cache.

Docker or Podman pulls and builds the images. `finding` asks the engine or searches a directory,
`archives` and `layers` read what they deliver, and `cache` keeps the result.
"""

from gong.harness.containers.images.configuration import (
    HealthCheck as HealthCheck,
    ImageConfig as ImageConfig,
    signal_number as signal_number,
)
from gong.harness.containers.images.finding import (
    Wanted as Wanted,
    are_chosen as are_chosen,
    find_images as find_images,
    has_moved as has_moved,
    source_of as source_of,
)
from gong.harness.containers.images.image import (
    Account as Account,
    Image as Image,
    ImageSource as ImageSource,
)
