"""A MkDocs hook that adds the README, the changelog and `examples/` to the site.

Pages link to these files by their paths in the repository, so that the links also work in a clone.
"""

import posixpath
import re
from pathlib import Path
from typing import Final

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files, InclusionLevel
from mkdocs.structure.pages import Page

ROOT: Final = Path(__file__).parents[2]
OUTSIDE: Final = "project/"
"""The folder of the site that holds the files from outside `docs/`."""


def on_files(files: Files, config: MkDocsConfig) -> Files:
    """Add the files from outside `docs/`."""
    for path in [*ROOT.glob("*.md"), ROOT / "LICENSE", *ROOT.glob("examples/**/*")]:
        if path.is_file() and "__pycache__" not in path.parts:
            name = OUTSIDE + path.relative_to(ROOT).as_posix()
            files.append(
                File.generated(
                    config, name, abs_src_path=str(path), inclusion=InclusionLevel.NOT_IN_NAV
                )
            )
    return files


def on_page_markdown(markdown: str, page: Page, **_: object) -> str:
    """Turn relative links in the repository into relative links in the site."""
    name = page.file.src_uri
    source = name.removeprefix(OUTSIDE) if name.startswith(OUTSIDE) else f"docs/{name}"

    def moved(link: re.Match[str]) -> str:
        path = posixpath.normpath(posixpath.join(posixpath.dirname(source), link[0]))
        target = path.removeprefix("docs/") if path.startswith("docs/") else OUTSIDE + path
        return posixpath.relpath(target, posixpath.dirname(name) or ".")

    return re.sub(r"(?<=\]\()[\w./-]+(?=[#)])", moved, markdown)
