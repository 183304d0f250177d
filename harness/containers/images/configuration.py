"""The configuration of an image: how its containers start, and which layers it consists of.

The format is that of the OCI image specification, with Docker's health check and shell.
"""

import platform
import re
import signal
from datetime import datetime
from typing import Final

import msgspec
from msgspec import Struct, field

from gong.harness.errors import InputError

_SHELL: Final = ("/bin/sh", "-c")
_ARCHITECTURES: Final = {"x86_64": "amd64", "aarch64": "arm64"}
_REAL_TIME_SIGNALS: Final = range(34, 65)
"""The numbers from SIGRTMIN to SIGRTMAX, as Docker counts them."""


class HealthCheck(Struct, frozen=True):
    """A command that succeeds if the container is healthy. The defaults are Docker's."""

    command: tuple[str, ...]
    interval_s: float = 30.0
    timeout_s: float = 30.0
    start_period_s: float = 0.0
    start_interval_s: float = 5.0
    retries: int = 3


class ImageConfig(Struct, frozen=True, kw_only=True):
    """How the containers of an image start."""

    user: str = ""
    env: dict[str, str] = {}
    entrypoint: tuple[str, ...] = ()
    command: tuple[str, ...] = ()
    working_dir: str = "/"
    volumes: tuple[str, ...] = ()
    exposed_ports: tuple[tuple[int, str], ...] = ()
    """Each port with its protocol, such as "tcp"."""
    stop_signal: int = int(signal.SIGTERM)
    labels: dict[str, str] = {}
    shell: tuple[str, ...] = _SHELL
    health_check: HealthCheck | None = None


class Description(Struct, frozen=True, kw_only=True):
    """All that gong reads from the configuration file of an image."""

    platform: str
    created: float | None
    """When the image was built, in seconds since the epoch."""
    layer_digests: list[str]
    """The digests of the uncompressed layers."""
    config: ImageConfig


class _StoredCheck(Struct, rename="pascal"):
    """Durations are in nanoseconds, and 0 stands for the default."""

    test: list[str] | None = None
    interval: int = 0
    timeout: int = 0
    start_period: int = 0
    start_interval: int = 0
    retries: int = 0


class _StoredConfig(Struct, rename="pascal"):
    """Go programs write null for an empty list or map."""

    user: str | None = None
    env: list[str] | None = None
    entrypoint: list[str] | None = None
    cmd: list[str] | None = None
    working_dir: str | None = None
    volumes: dict[str, object] | None = None
    exposed_ports: dict[str, object] | None = None
    stop_signal: str | None = None
    labels: dict[str, str] | None = None
    shell: list[str] | None = None
    healthcheck: _StoredCheck | None = None


class _RootFileSystem(Struct):
    diff_ids: list[str] | None = None


class _StoredImage(Struct):
    architecture: str = "unknown"
    os: str = "linux"
    created: str | None = None
    config: _StoredConfig | None = None
    rootfs: _RootFileSystem = field(default_factory=_RootFileSystem)


def own_platform() -> str:
    """Return the platform whose images this machine can run, such as "linux/amd64"."""
    return platform_name("linux", platform.machine())


def platform_name(system: str, architecture: str) -> str:
    """Return the usual spelling of a platform."""
    return f"{system}/{_ARCHITECTURES.get(architecture, architecture)}"


def signal_number(name: str) -> int:
    """Return the number of a signal such as "SIGQUIT", "quit" or "3". Raises InputError."""
    bare = name.upper().removeprefix("SIG")
    number = 0
    if bare.isdecimal():
        number = int(bare)
    elif found := re.fullmatch(r"RT(MIN|MAX)([-+]\d+)?", bare):
        number = _REAL_TIME_SIGNALS[0 if found[1] == "MIN" else -1] + int(found[2] or 0)
    elif f"SIG{bare}" in signal.Signals.__members__:
        number = signal.Signals[f"SIG{bare}"].value
    if not 0 < number <= _REAL_TIME_SIGNALS[-1]:
        raise InputError(f"{name!r:.40} is not a signal; expected a name such as SIGTERM")
    return number


def describe(text: bytes) -> Description:
    """Decode the configuration file of an image. Raises InputError."""
    try:
        stored = msgspec.json.decode(text, type=_StoredImage)
        created = datetime.fromisoformat(stored.created).timestamp() if stored.created else None
    except (ValueError, OverflowError, RecursionError) as error:
        raise InputError(f"the configuration of the image is invalid: {error}") from error
    return Description(
        platform=platform_name(stored.os, stored.architecture),
        created=created,
        layer_digests=stored.rootfs.diff_ids or [],
        config=_config(stored.config or _StoredConfig()),
    )


def _config(stored: _StoredConfig) -> ImageConfig:
    shell = tuple(stored.shell or _SHELL)
    variables = (each.partition("=") for each in stored.env or ())
    return ImageConfig(
        user=stored.user or "",
        env={name: value for name, equals, value in variables if equals},
        entrypoint=tuple(stored.entrypoint or ()),
        command=tuple(stored.cmd or ()),
        working_dir=stored.working_dir or "/",
        volumes=tuple(stored.volumes or ()),
        exposed_ports=tuple(port for each in stored.exposed_ports or () for port in _ports(each)),
        stop_signal=signal_number(stored.stop_signal or "SIGTERM"),
        labels=stored.labels or {},
        shell=shell,
        health_check=_health_check(stored.healthcheck or _StoredCheck(), shell),
    )


def _ports(text: str) -> list[tuple[int, str]]:
    found = re.fullmatch(r"(\d{1,5})(?:-(\d{1,5}))?(?:/(\w+))?", text)
    if not found:
        raise InputError(f"the image exposes {text!r:.40}; expected a port such as 80/tcp")
    numbers = range(int(found[1]), int(found[2] or found[1]) + 1)
    return [(number, (found[3] or "tcp").lower()) for number in numbers]


def _health_check(stored: _StoredCheck, shell: tuple[str, ...]) -> HealthCheck | None:
    match stored.test:
        case ["CMD", *words] if words:
            default = HealthCheck(tuple(words))
        case ["CMD-SHELL", *words] if words:
            default = HealthCheck((*shell, *words))
        case None | [] | ["NONE", *_]:
            return None
        case _:
            raise InputError(
                f"the image's health check is {stored.test!r:.60}; expected CMD, CMD-SHELL or NONE"
            )
    return HealthCheck(
        default.command,
        interval_s=stored.interval / 1e9 or default.interval_s,
        timeout_s=stored.timeout / 1e9 or default.timeout_s,
        start_period_s=stored.start_period / 1e9,
        start_interval_s=stored.start_interval / 1e9 or default.start_interval_s,
        retries=stored.retries or default.retries,
    )
