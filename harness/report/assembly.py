"""Combine a template, its style, its script and its data into a single file.

The content security policy allows only the page's own script, by its hash, so a value that got into
the markup would still not execute. The data is a block of ASCII JSON without `<`, `>` or `&`, so it
cannot end its script element early.
"""

import base64
import hashlib
import json
from collections.abc import Sequence
from functools import cache
from importlib.metadata import version
from importlib.resources import files
from pathlib import Path

from jinja2 import Environment, PackageLoader, StrictUndefined, Template

from gong.history.files.atomic_file import written_whole


class ReportError(Exception):
    """A report cannot be written. The message names the file and says what was expected."""


def write_page(path: Path, page: str) -> None:
    """Replace `path` atomically, so that a reader never sees a partial page."""
    try:
        with written_whole(path) as file:
            file.write(page.encode(errors="backslashreplace"))
    except OSError as error:
        raise ReportError(f"{path}: cannot write the report: {error.strerror}") from error


def is_foreign_page(path: Path) -> bool:
    """Return whether there is a file that gong has not written, and so must not replace."""
    if not path.is_file():
        return path.is_symlink() or path.exists()
    try:
        return b'<meta name="generator" content="gong' not in path.read_bytes()
    except PermissionError:
        return True


def own_page(path: Path) -> Path:
    """Return `path` for a page that the user has not named, or another name if that is taken.

    Raises:
        ReportError: both names belong to files that gong has not written.
    """
    other = path.with_suffix(".gong.html")
    if found := next((each for each in (path, other) if not is_foreign_page(each)), None):
        return found
    raise ReportError(f"{path} and {other.name} were not written by gong; move one of them aside")


def data_block(data: object) -> str:
    """Encode `data` as JSON that is safe inside a script element."""
    words = json.dumps(data, ensure_ascii=True, separators=(",", ":"), allow_nan=False)
    return words.replace("<", "\\u003c").replace(">", "\\u003e").replace("&", "\\u0026")


def content_hash(words: str) -> str:
    """Return the hash by which a content security policy identifies a script or a style."""
    digest = hashlib.sha256(words.encode()).digest()
    return f"sha256-{base64.b64encode(digest).decode()}"


def asset(name: str) -> str:
    """Read a file in `static`. The name may include a folder."""
    return (
        files("gong.harness.report")
        .joinpath("static", *name.split("/"))
        .read_text(encoding="utf-8")
    )


def script_of(names: Sequence[str]) -> str:
    """Concatenate scripts from `static`, in this order, inside one function."""
    parts = [f"// {name}.js\n{asset(f'{name}.js')}" for name in names]
    script = '"use strict";\n(() => {\n' + "\n".join(parts) + "})();\n"
    assert "</" not in script, "would end the script element"
    return script


@cache
def template(name: str) -> Template:
    """Load a template from `templates`."""
    environment = Environment(
        loader=PackageLoader("gong.harness.report"),
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    return environment.get_template(name, globals={"version": version("gong")})
