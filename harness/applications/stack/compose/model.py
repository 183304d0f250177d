"""The parts of a Compose file that gong reads, and the conversion of their short forms."""

import re
from pathlib import Path
from typing import Any

from msgspec import Struct, convert, field
from msgspec.structs import asdict

from gong.durations import seconds_in
from gong.harness.applications.stack.compose.scalars import split_command
from gong.harness.errors import InputError


class Build(Struct):
    """How the image of a service is built."""

    context: str = "."
    dockerfile: str = "Dockerfile"
    dockerfile_inline: str = ""
    target: str = ""
    args: dict[str, str | None] = {}


class _VolumeOptions(Struct):
    nocopy: bool = False
    subpath: str = ""


class Mount(Struct):
    """A volume, a secret or a configuration file of a service."""

    type: str = "volume"
    source: str = ""
    target: str = ""
    read_only: bool = False
    volume: _VolumeOptions = field(default_factory=_VolumeOptions)
    mode: str = ""
    """The permissions of a secret or a configuration file, such as `0440`."""


class Port(Struct):
    """A port of a service, or a range of them."""

    target: str
    published: str = ""
    protocol: str = "tcp"


class EnvFile(Struct):
    """A file with variables."""

    path: str
    required: bool = True
    format: str = ""


class Source(Struct):
    """Where the contents of a secret or a configuration file come from."""

    file: str = ""
    environment: str = ""
    content: str | None = None


class _Condition(Struct):
    condition: str = "service_started"
    required: bool = True


class _Network(Struct):
    aliases: list[str] = []
    ipv4_address: str = ""


class _RestartPolicy(Struct):
    condition: str = "any"
    max_attempts: int = 0


class _Deploy(Struct):
    replicas: int | None = None
    restart_policy: _RestartPolicy | None = None


class _Healthcheck(Struct):
    test: str | list[str] = ""
    disable: bool = False
    interval: str = ""
    timeout: str = ""
    start_period: str = ""
    start_interval: str = ""
    retries: int | None = None


class Container(Struct):
    """A service of the file, in the long form and with absolute paths."""

    image: str = ""
    build: Build | None = None
    entrypoint: list[str] | None = None
    command: list[str] | None = None
    working_dir: str = ""
    user: str = ""
    group_add: list[str] = []
    environment: dict[str, str | None] = {}
    env_file: list[EnvFile] = []
    depends_on: dict[str, _Condition] = {}
    links: list[str] = []
    ports: list[Port] = []
    expose: list[str] = []
    volumes: list[Mount] = []
    volumes_from: list[str] = []
    tmpfs: list[str] = []
    shm_size: str = ""
    ipc: str = ""
    stdin_open: bool = False
    init: bool = False
    read_only: bool = False
    secrets: list[Mount] = []
    configs: list[Mount] = []
    networks: dict[str, _Network] = {}
    network_mode: str = ""
    extra_hosts: list[str] = []
    """Each is `NAME=ADDRESS` or `NAME:ADDRESS`."""
    hostname: str = ""
    container_name: str = ""
    profiles: list[str] = []
    restart: str = ""
    stop_signal: str = ""
    stop_grace_period: str = ""
    scale: int = 1
    deploy: _Deploy = field(default_factory=_Deploy)
    healthcheck: _Healthcheck = field(default_factory=_Healthcheck)


def listed(value: object) -> list[Any]:
    """Return a value that may be one item or a list as a list."""
    return value if isinstance(value, list) else [] if value is None else [value]


def absolute(path: object, directory: Path) -> str:
    """Return a path of the file as an absolute one."""
    return str((directory / Path(convert(path, str)).expanduser()).resolve())


def long_form(key: str, value: Any, directory: Path) -> object:  # noqa: ANN401, PLR0911, PLR0912
    """Return an attribute of a service in the form in which files are merged. Raises ValueError."""
    match key, value:
        case "command" | "entrypoint", str():
            return split_command(value)
        case "environment", list():
            pairs = (each.partition("=") for each in convert(value, list[str]))
            return {name: text if equals else None for name, equals, text in pairs}
        case "depends_on", list():  # this also overrides the condition of an earlier file
            return {name: asdict(_Condition()) for name in convert(value, list[str])}
        case "networks", list():
            return {name: {} for name in convert(value, list[str])}
        case "depends_on" | "networks", dict():
            return {name: each or {} for name, each in value.items()}
        case "extra_hosts", dict():
            return [f"{name}={each}" for name, given in value.items() for each in listed(given)]
        case "tmpfs", str():
            return [value]
        case "build", _:
            build = dict(value) if isinstance(value, dict) else {"context": value}
            if "context" in build:
                build["context"] = absolute(build["context"], directory)
            return build | {"args": long_form("environment", build.get("args") or {}, directory)}
        case "env_file", _:
            files = (each if isinstance(each, dict) else {"path": each} for each in listed(value))
            return [each | {"path": absolute(each.get("path"), directory)} for each in files]
        case "ports", list():
            return [_port(each) if isinstance(each, str) else each for each in value]
        case "volumes", list():
            return [_volume(each, directory) for each in convert(value, list[str | dict[str, Any]])]
        case "secrets" | "configs", list():
            return [{"source": each} if isinstance(each, str) else each for each in value]
        case _:
            return value


def _port(text: str) -> dict[str, str]:
    numbers, _, protocol = text.partition("/")
    *_, published, target = "", *numbers.split(":")
    return {"target": target, "published": published, "protocol": protocol or "tcp"}


def _volume(volume: str | dict[str, Any], directory: Path) -> dict[str, Any]:
    if isinstance(volume, str):
        source, target, *modes = volume.split(":") if ":" in volume else ["", volume]
        options = ",".join(modes).split(",")
        volume = {
            "type": "bind" if source.startswith((".", "/", "~")) else "volume",
            "source": source,
            "target": target,
            "read_only": "ro" in options,
            "volume": {"nocopy": "nocopy" in options},
        }
    is_bound = volume.get("type") == "bind"
    return volume | {"source": absolute(volume.get("source"), directory)} if is_bound else volume


def port_range(text: str) -> range:
    """Return the ports of "80" or "80-82". Raises InputError."""
    if not text:
        return range(0)
    found = re.fullmatch(r"(\d{1,5})(?:-(\d{1,5}))?(?:/\w+)?", text)
    if not found or int(found[2] or found[1]) > 65535:
        raise InputError(f"{text!r:.40} is not a port; expected a number such as 8000")
    return range(max(1, int(found[1])), int(found[2] or found[1]) + 1)


def size_bytes(text: str) -> int:
    """Return the bytes of a size such as "256m" or "1.5GB". Raises InputError."""
    if not (found := re.fullmatch(r"(\d{1,15}(?:\.\d+)?) ?(?:([kmgt])i?)?b?", text.lower())):
        raise InputError(f"{text!r:.40} is not a size; expected one such as 256m or 1gb")
    return int(float(found[1]) * 1024 ** " kmgt".index(found[2] or " "))


def duration_s(text: str, default: float) -> float:
    """Return the seconds of a duration such as "1m30s", or the default for "". Raises InputError."""
    if text in ("", "0"):
        return 0.0 if text else default
    try:
        return seconds_in(text)
    except ValueError as error:
        raise InputError(f"{error}; expected one such as 10s or 1m30s") from error
