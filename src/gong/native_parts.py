"""Find the parts of gong that are compiled from C++, and tell why one is missing.

`python -m gong.native_parts` fails unless every part that this platform can have is installed.
"""

import re
import sys
from importlib.util import find_spec
from pathlib import Path
from typing import Final
lazy import platform
lazy import shlex
lazy import sysconfig

SUPERVISOR_MACHINES: Final = ("x86_64", "aarch64")
"""The values of `platform.machine()` for which the supervisor is built on Linux."""

_MODULES: Final = {f"{p}_native": f"gong.{p}._native" for p in ("checker", "history", "node")}
_FILES: Final = {
    "keeper": "gong-keeper",
    "clock_shim": "clock_shim.preload",
    "supervisor": "gong-supervisor",
    "voidstar": "voidstar.library",
}
"""A part has the name of its target in CMakeLists.txt."""
_ERROR: Final = r"(?i)error:|undefined reference|cannot find"


def path_of(part: str) -> Path | None:
    """Return the file of a part, or None if it was not built."""
    if part in _FILES:
        return _installed(_FILES[part])
    module = find_spec(_MODULES[part])
    return Path(module.origin) if module and module.origin else None


def pending_build() -> str | None:
    """Return the command that builds the native parts, if `make demo` has left that for later."""
    stamp = Path(sys.prefix, ".not-compiled-yet")
    if not stamp.exists() or path_of("checker_native") is not None:
        return None
    checkout = Path(stamp.read_text().removesuffix("\n"))
    if checkout.resolve() == Path.cwd():
        return "make native"
    return f"make -C {shlex.quote(str(checkout))} native"


def why_missing(part: str) -> str:
    """Return why a part was not built, and what to do about it."""
    if command := pending_build():
        return f"gong's native parts are not compiled yet; run `{command}`"
    if (log := _installed(f"{part}.failed")) is None:
        return (
            "gong was installed without it; install a C++20 compiler and Python's headers (apt "
            "install g++ python3-dev), and reinstall gong (see docs/installing.md)"
        )
    lines = log.read_text(errors="replace").strip().splitlines() or ["it printed nothing"]
    if len(lines) == 1:
        return f"its build failed: {lines[0]}"
    error = next((line for line in lines if re.search(_ERROR, line)), lines[-1]).strip()
    return f"its build failed: {error}. See {log}, fix the cause, and reinstall gong"


def missing_parts() -> dict[str, str]:
    """Return the parts that this platform could have but lacks, each with the reason."""
    has_glibc = sys.platform == "linux" and platform.libc_ver()[0] == "glibc"
    is_possible = dict.fromkeys(_MODULES, True) | {
        "node_native": not sysconfig.get_config_var("Py_GIL_DISABLED"),  # it needs the GIL
        "keeper": sys.platform == "linux",
        "voidstar": sys.platform == "linux",
        "clock_shim": has_glibc,
        "supervisor": has_glibc and platform.machine() in SUPERVISOR_MACHINES,
    }
    return {p: why_missing(p) for p in is_possible if is_possible[p] and path_of(p) is None}


def _installed(name: str) -> Path | None:
    """An editable install keeps the built files in site-packages, apart from the sources."""
    packages = (Path(__file__).parent, *(Path(entry, "gong").absolute() for entry in sys.path))
    return next(filter(Path.is_file, (package / "node" / name for package in packages)), None)


if __name__ == "__main__":
    problems = [f"The native part {p} is missing: {why}." for p, why in missing_parts().items()]
    sys.exit("\n".join(problems) or 0)
