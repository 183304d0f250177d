"""Write the stubs that lead Pyright from `gong.checker` to the folder `checker`, and so on.

    python src/editor_stubs.py DIRECTORY

Pyright finds a module only at a path that spells its name, and does not resolve links. It would
take `checker/check.py` and `src/gong/checker/check.py` for two modules, and find no use of the
first. But it prefers stubs, so each module gets a stub that imports all names from the real file.
The stubs hold no types, and nothing but the editor reads them.
"""

import os
import re
import sys
from pathlib import Path

_SOURCE = Path(__file__).resolve().parent
_DEFINED = re.compile(r"(?m)^(?:(?:async def|def|class) (\w+)|(\w+)(?:: .+)? = )")


def stub_of(path: Path) -> str:
    """Return the stub of a module, given its path from the top of the repository."""
    module = ".".join(path.with_suffix("").parts).removesuffix(".__init__")
    text = (_SOURCE.parent / path).read_text(encoding="utf-8")
    names = sorted({function or variable for function, variable in _DEFINED.findall(text)})
    # The star also covers names that are added later, unless they are private or `__all__` lacks them.
    hidden = [name for name in names if name.startswith("_") or "__all__" in names]
    imports = ["*", *(f"{name} as {name}" for name in hidden if not name.startswith("__"))]
    return "".join(f"from {module} import {each}\n" for each in imports)


def write_stubs(directory: Path) -> None:
    """Update the stubs. Those that are right stay untouched, because an editor watches them."""
    stale = set(directory.glob("gong/**/*.pyi"))
    for folder, _, _ in os.walk(_SOURCE / "gong", followlinks=True):
        for file in (*Path(folder).glob("*.py"), *Path(folder).glob("*.pyi")):
            stub = directory / file.relative_to(_SOURCE).with_suffix(".pyi")
            text = stub_of(file.resolve().relative_to(_SOURCE.parent))
            if stub not in stale or stub.read_text(encoding="utf-8") != text:
                stub.parent.mkdir(parents=True, exist_ok=True)
                stub.write_text(text, encoding="utf-8")
            stale.discard(stub)
    for stub in stale:
        stub.unlink()


if __name__ == "__main__":
    write_stubs(Path(sys.argv[1]))
