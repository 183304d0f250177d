"""Translate the keys of a Compose file that concern its networks."""

from ipaddress import ip_address
from typing import Final

from msgspec import Struct, ValidationError, convert

from gong.harness.applications.stack.attachment import DEFAULT_NETWORK, HOST_GATEWAY, Attachment
from gong.harness.applications.stack.compose.files import Project
from gong.harness.errors import InputError, as_input_error

_ON_DEFAULT_NETWORK: Final = ("", "bridge", "default")


class _Range(Struct):
    subnet: str = ""


class _Ipam(Struct):
    config: list[_Range] | None = None


class _Network(Struct):
    ipam: _Ipam | None = None


def subnets_of(project: Project) -> dict[str, str]:
    """Return the IPv4 subnet of each network that declares one. Raises InputError."""
    subnets: dict[str, str] = {}
    for name, given in project.networks.items():
        with as_input_error(ValidationError, where=f"the network {name}"):
            ipam = convert(given or {}, _Network).ipam or _Ipam()
        for each in ipam.config or ():
            if each.subnet and ":" not in each.subnet:
                subnets.setdefault(name, each.subnet)
    return subnets


def attachment_of(name: str, project: Project) -> Attachment | None:
    """Return the networks of a service, or None if it uses the machine's. Raises InputError.

    `shares` is the name of a service, which may differ from that of its role.
    """
    container = project.containers[name]
    mode, networks, shares = container.network_mode, {}, ""
    if mode == "host":
        return None
    if mode in _ON_DEFAULT_NETWORK:
        networks = {network: each.ipv4_address for network, each in container.networks.items()}
        networks = networks or {DEFAULT_NETWORK: ""}
    elif mode != "none":
        shares = _service_named_by(mode, project)
        if not shares:
            raise InputError(
                f"{name}: network_mode is {mode!r}; expected bridge, host, none, or service:NAME "
                "with a service of the file"
            )
    return Attachment(
        networks=networks,
        hostname=container.hostname,
        extra_hosts=[_extra_host(name, entry) for entry in container.extra_hosts],
        shares=shares,
    )


def _service_named_by(mode: str, project: Project) -> str:
    for name, container in project.containers.items():
        if mode in (f"service:{name}", f"container:{container.container_name or name}"):
            return name
    return ""


def _extra_host(service: str, entry: str) -> tuple[str, str]:
    name, _, address = entry.partition("=" if "=" in entry else ":")
    address = address.strip("[]")
    if address != HOST_GATEWAY:
        with as_input_error(ValueError, where=f"{service}: extra_hosts has {entry!r}"):
            ip_address(address)
    if name.split() != [name]:
        raise InputError(f"{service}: extra_hosts has {entry!r}; expected NAME=ADDRESS")
    return name, address
