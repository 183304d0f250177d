"""Name the keys of a Compose file that would change its behaviour, but that gong cannot honour.

gong honours the fields of `model`. Any other key is named, at any depth, unless it is listed here.
"""

from collections.abc import Iterator, Mapping
from ipaddress import ip_network
from typing import Any, Final

from msgspec import Struct

from gong.harness.applications.stack.compose.files import Project
from gong.harness.applications.stack.compose.model import listed

_WITHOUT_EFFECT: Final = frozenset(
    {
        *("annotations", "attach", "develop", "extends", "label_file", "labels", "logging"),
        *("platform", "pull_policy", "pull_refresh_after"),
        *("depends_on.restart", "deploy.labels", "deploy.mode"),
        *("ports.app_protocol", "ports.host_ip", "ports.mode", "ports.name"),
        *("volumes.bind.create_host_path", "volumes.bind.selinux", "volumes.consistency"),
        "volumes.volume.labels",
    }
)
"""These concern the engine, its tools and its host."""
_ONLY_WITH_IMAGES: Final = ("user", "group_add", "read_only")
OWN_IPC: Final = ("", "private", "shareable")
"""With another value of `ipc`, a container shares System V objects but not its /dev/shm."""
_NAMED_BY_PARTS: Final = ("volumes.bind", "volumes.tmpfs")
_OF_SECTIONS: Final = {
    "networks": ("attachable", "external", "internal", "ipam", "labels", "name"),
    "volumes": ("labels", "name"),
    "secrets": ("environment", "file", "labels", "name"),
    "configs": ("content", "environment", "file", "labels", "name"),
}
"""What the entries of each section may have. No network leads out of a run, so each one is internal."""
_DEFAULT_DRIVERS: Final = ("bridge", "default", "local")


def ignored_keys(name: str, project: Project, *, has_image: bool) -> list[str]:
    """Return the keys of a service in the merged file that gong ignores."""
    given, container = project.keys[name], project.containers[name]
    ignored: list[str] = []
    for key, value in _with_effect(given):
        if (key in _ONLY_WITH_IMAGES and not has_image) or (key == "ipc" and value not in OWN_IPC):
            ignored.append(key)
        elif key == "build":  # its other keys only tell the engine how to build and tag
            if not has_image and value.get("additional_contexts"):
                ignored.append("build.additional_contexts")
        else:
            ignored += _unread({key: value}, container)
    for text in container.tmpfs:
        options = (each.partition("=")[0] for each in text.partition(":")[2].split(","))
        ignored += (f"tmpfs.{each}" for each in options if each not in ("", "mode", "rw", "exec"))
    return [*dict.fromkeys(ignored)]


def ignored_in_sections(project: Project) -> Iterator[tuple[str, list[str]]]:
    """Yield a description of each entry of a section that has ignored keys, and those keys."""
    for section in _OF_SECTIONS:
        for name, given in project.sections[section].items():
            ignored = [key for key, _ in _with_effect(given) if key not in _OF_SECTIONS[section]]
            if given.get("enable_ipv4") == "false":
                ignored.append("enable_ipv4")
            if section == "networks":
                ignored += _of_ipam(given.get("ipam") or {})
            if ignored:
                yield f"the {section.removesuffix('s')} {name}", [*dict.fromkeys(ignored)]


def _with_effect(given: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
    """Yield the items that are neither extensions nor defaults."""
    for key, value in given.items():
        is_default = (
            value in ("false", "", [], {}, None)
            or (key == "driver" and value in _DEFAULT_DRIVERS)
            or key == "enable_ipv4"
        )
        if not (key.startswith("x-") or is_default):
            yield key, value


def _unread(given: object, read: object, prefix: str = "") -> Iterator[str]:
    """Yield the paths of the keys that were dropped when `given` was converted to `read`."""
    if isinstance(given, list) and isinstance(read, list):
        for item, converted in zip(given, read, strict=True):
            yield from _unread(item, converted, prefix)
    elif isinstance(given, dict) and isinstance(read, dict):  # the keys are the user's names
        for name, item in given.items():
            yield from _unread(item, read[name], prefix)
    elif isinstance(given, dict):
        for key, value in _with_effect(given):
            path = prefix + key
            if isinstance(read, Struct) and key in read.__struct_fields__:
                yield from _unread(value, getattr(read, key), f"{path}.")
            elif path in _NAMED_BY_PARTS:
                yield from _unread(value, None, f"{path}.")
            elif path not in _WITHOUT_EFFECT:
                yield path


def _of_ipam(ipam: Mapping[str, Any]) -> Iterator[str]:
    """Yield all but the first IPv4 subnet, and a gateway that has its first address."""
    yield from (f"ipam.{key}" for key, _ in _with_effect(ipam) if key != "config")
    has_subnet = False
    for entry in listed(ipam.get("config")):
        subnet = entry.get("subnet") or ""
        if ":" in subnet or (subnet and has_subnet):
            yield f"ipam.config.subnet {subnet}"
            continue
        has_subnet = has_subnet or bool(subnet)
        for key, value in _with_effect(entry):
            if key != "subnet" and not (key == "gateway" and value == _first_address(subnet)):
                yield f"ipam.config.{key}"


def _first_address(subnet: str) -> str | None:
    try:
        return str(ip_network(subnet, strict=False).network_address + 1)
    except ValueError:
        return None  # the choice of addresses refuses the subnet
