"""Name the keys of a service that would change its behaviour, but that gong cannot honour."""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from gong.harness.stack.compose.model import Container

_WITHOUT_EFFECT: Final = frozenset(
    {
        *("annotations", "attach", "develop", "extends", "init", "label_file", "labels", "logging"),
        *("platform", "pull_policy", "pull_refresh_after", "stdin_open"),
    }
)
"""These concern the engine and its tools. gong's keeper is always the init."""
_ONLY_WITH_IMAGES: Final = ("user", "group_add", "read_only")
_OF_DEPLOY: Final = ("replicas", "restart_policy", "labels", "mode")


def ignored_keys(service: Mapping[str, Any], *, has_image: bool) -> Iterator[str]:
    """Yield the keys of a service in the merged file that gong ignores."""
    for key, value in service.items():
        if key.startswith("x-") or key in _WITHOUT_EFFECT or value in ("false", "", [], {}, None):
            continue
        if key == "deploy":
            yield from (f"deploy.{each}" for each in value if each not in _OF_DEPLOY)
        elif key not in Container.__struct_fields__ or (key in _ONLY_WITH_IMAGES and not has_image):
            yield key
