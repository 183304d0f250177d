"""`gong doctor`: make the checks of the machine that runs make, and show all their results."""

import os
import platform
import subprocess
import tempfile
from collections.abc import Callable
from importlib import import_module
from pathlib import Path
from typing import Final

import click
import msgspec

from gong.harness.cluster.clocks import offsets
from gong.harness.cluster.network import namespaces
from gong.harness.virtual import supervisor
lazy from gong.harness.adapters.catalogue import built_in_adapters
lazy from gong.harness.cluster.disk import mount
lazy from gong.harness.containers.images import cache as image_cache
lazy from gong.harness.containers.images.suppliers import installed_engines
lazy from gong.harness.formatting.terminal import echo
lazy from gong.native_parts import missing_parts, path_of

_EPILOG = """\b
Example:
  gong doctor
"""


def _why_no_native_parts() -> str:
    if missing := missing_parts():
        first, *others = missing
        also = f". These parts are missing too: {', '.join(others)}" if others else ""
        return f"the part {first} is missing: {missing[first]}{also}"
    try:
        for package in ("checker", "history", "node"):
            if path_of(f"{package}_native") is not None:
                import_module(f"gong.{package}._native")
    except ImportError as error:
        return f"checks are slower ({error}); install a C++20 compiler, and reinstall gong"
    return ""


def _why_no_trap() -> str:
    if supervisor.why_not():
        return "it needs virtual time"
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "report.json")
        supervisor.start(
            ["/bin/sh", "-c", ":"], seed=0, output=subprocess.DEVNULL, report=path
        ).wait()
        report = supervisor.read_report(path)
    if report is None:
        return "the supervisor wrote no report"
    if not report.traps_cpuid:
        return (
            "a replay diverges if a program takes random numbers directly from this processor; if "
            "that happens, use a machine that lists cpuid_fault in /proc/cpuinfo"
        )
    if not report.traps_counter:
        return (
            "a program that reads this processor's counter sees real time, and its replay can "
            "diverge; if that happens, use Linux 6.12 or newer"
        )
    return ""


def _why_no_engine() -> str:
    if installed_engines():
        return ""
    return "install Docker or Podman, or pass a directory of archives as images=DIR"


def _why_no_image_cache() -> str:
    cache = image_cache.directory()
    nearest = next(each for each in (cache, *cache.parents) if os.access(each, os.F_OK))
    if os.access(nearest, os.W_OK | os.X_OK):
        return ""
    return f"gong cannot write to {nearest}; set XDG_CACHE_HOME to a writable directory"


_TRAPPED: Final = "cntvct" if platform.machine() == "aarch64" else "cpuid"
_FEATURES: Final[dict[str, tuple[str, Callable[[], str]]]] = {
    "native_parts": ("native parts", _why_no_native_parts),
    "virtual_time": ("virtual time", supervisor.why_not),
    "other_users": ("other users in virtual time", supervisor.why_no_other_user),
    f"{_TRAPPED}_trap": (f"trapping {_TRAPPED}", _why_no_trap),
    "partitions": ("partitions in real time", namespaces.why_not),
    "clock_faults": ("clock faults in real time", offsets.why_not),
    "disk_faults": ("disk faults", lambda: mount.why_not(Path("runs"))),
    "image_engine": ("Docker or Podman installed", _why_no_engine),
    "image_cache": ("unpacking images", _why_no_image_cache),
}
"""By their names in JSON: a label, and a function that returns the problem and its remedy, or ""."""


@click.command("doctor", epilog=_EPILOG)
@click.option("--json", "is_json", is_flag=True, help="Print the result as one JSON object.")
def command(*, is_json: bool) -> None:
    """Say what this machine can do, and how to enable the rest.

    The command tries virtual time, network namespaces and gong's disk, and looks for the servers of
    the built-in adapters. Its exit status is 0 even if something is missing.
    """
    is_root = os.geteuid() == 0  # only root starts servers as another user
    features = {n: why() for n, (_, why) in _FEATURES.items() if is_root or n != "other_users"}
    adapters = built_in_adapters().items()
    servers = {name: adapter().missing() for name, adapter in adapters if ":" not in name}
    if is_json:
        echo(msgspec.json.encode({"features": _as_json(features), "servers": _as_json(servers)}))
        return
    labelled = {_FEATURES[name][0]: problem for name, problem in features.items()}
    width = max(map(len, labelled))
    for title, problems in ("Features:", labelled), ("\nServers:", servers):
        echo(title)
        for name, why in problems.items():
            # A remedy is not wrapped, so that its command can be copied.
            echo(f"  {name:{width}}  " + (f"no\n      {why}" if why else "yes"))


def _as_json(problems: dict[str, str]) -> dict[str, dict[str, object]]:
    return {name: {"available": not why, "reason": why or None} for name, why in problems.items()}
