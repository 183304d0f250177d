"""Remember the model files that this user has named, so that a certificate cannot name others.

A file is remembered by its path and its content, as direnv does. The path matters because a model
can import the files next to it.
"""

import hashlib
import os
import warnings
from importlib.machinery import PathFinder
from importlib.util import find_spec
from pathlib import Path

lazy from gong.user_directories import state_directory


def names_user_code(model: str) -> bool:
    """Return whether finding a model of this name would import code from outside gong."""
    place = _place(model)
    return place.endswith(".py") or not (place == "" or place.startswith("gong.checker."))


def remember(model: str) -> None:
    """Note that the user has named this model. If that cannot be stored, issue a warning."""
    if not names_user_code(model):
        return
    try:
        if files := files_of(model):
            mark = _mark(files)
            mark.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            mark.write_bytes(os.fsencode(files[-1]) + b"\n")
    except (OSError, RuntimeError) as error:  # RuntimeError: there is no home directory
        warnings.warn(f"`gong verify` will need --model {model}: {error}", stacklevel=2)


def is_remembered(model: str) -> bool:
    """Return whether the user has named the model, and its files have not changed since."""
    try:
        files = files_of(model)
        return bool(files) and _mark(files).exists()
    except OSError, RuntimeError, ValueError:
        return False


def files_of(model: str) -> list[Path]:
    """Return the model's file, after those of its packages, without running any of them."""
    place = _place(model)
    if place.endswith(".py"):
        return [Path(place).resolve()] if Path(place).is_file() else []
    top, *below = place.split(".")
    if not top.isidentifier() or top == "__main__":
        return []
    # Commands import from the current directory first, but a plain folder there hides no package.
    local = PathFinder.find_spec(top, [str(Path.cwd())])
    spec = local if local and local.origin else find_spec(top) or local
    specs = [spec]
    for part in below:
        spec = spec and PathFinder.find_spec(part, list(spec.submodule_search_locations or ()))
        specs.append(spec)
    if spec is None or not spec.has_location:
        return []
    return [Path(each.origin).resolve() for each in specs if each and each.origin]


def _place(model: str) -> str:
    alone = model.removesuffix(":")
    return alone if alone.endswith(".py") else model.rpartition(":")[0]


def _mark(files: list[Path]) -> Path:
    digest = hashlib.sha256()
    for path in files:
        with path.open("rb") as file:
            digest.update(os.fsencode(path) + b"\0" + hashlib.file_digest(file, "sha256").digest())
    return state_directory("models") / digest.hexdigest()
