"""Collect the pages of the site in `build/pages`, from which `make docs` builds it.

The site has the README, the changelog, `examples/` and the notes of benchmarks in addition to
`docs/`. Pages link to these files by their paths in the repository, so that the links also work
in a clone.
"""

import posixpath
import re
import shutil
import sys
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).parents[2]
PAGES: Final = ROOT / "build" / "pages"
OUTSIDE: Final = "project/"
"""The folder of the site that holds the files from outside `docs/`."""
SOURCES: Final = (
    *("*.md", "LICENSE", "docs/**/*", "examples/**/*"),
    *("benchmarks/README.md", "benchmarks/*/README.md", "tests/generated/README.md"),
    "benchmarks/blind/*/bugs.md",
    # The README links to the core of the source.
    *("checker/linearizability/search/wing_gong.py", "history/recording/recorder.py"),
    *("node/runtime/replica.py", "node/core/multipaxos/replica.py"),
)
LINK: Final = re.compile(r"(?<=\]\()[\w./-]+(?=[#)])")


def site_path(source: str) -> str:
    """Turn a path in the repository into a path in the site."""
    return source.removeprefix("docs/") if source.startswith("docs/") else OUTSIDE + source


def with_site_links(markdown: str, source: str) -> str:
    """Turn the relative links of the page at `source` into relative links in the site."""

    def moved(link: re.Match[str]) -> str:
        path = posixpath.normpath(posixpath.join(posixpath.dirname(source), link[0]))
        return posixpath.relpath(site_path(path), posixpath.dirname(site_path(source)) or ".")

    return LINK.sub(moved, markdown)


def public_modules() -> list[str]:
    """Return the modules that the API reference declares to be public."""
    _, table = (ROOT / "docs/api.md").read_text("utf-8").split("## Public modules")
    return re.findall(r"(?m)^\| `([\w.]+)`", table)


def broken_links() -> list[str]:
    """List the links to files that the site lacks. Zensical checks only the links to pages."""
    return [
        f"{page.relative_to(PAGES)} links to {link}, which is not a file of the site"
        for page in sorted(PAGES.rglob("*.md"))
        for link in LINK.findall(page.read_text("utf-8"))
        if not (page.parent / link).is_file()
    ]


def main() -> None:
    """Replace the contents of `build/pages`, and fail if a link is broken."""
    if PAGES.exists():
        shutil.rmtree(PAGES)
    for pattern in SOURCES:
        for path in ROOT.glob(pattern):
            source = path.relative_to(ROOT).as_posix()
            if path.is_dir() or "__pycache__" in path.parts or source.startswith("docs/tools/"):
                continue
            target = PAGES / site_path(source)
            target.parent.mkdir(parents=True, exist_ok=True)
            if path.suffix == ".md":
                target.write_text(with_site_links(path.read_text("utf-8"), source), "utf-8")
            else:
                shutil.copyfile(path, target)
    with (PAGES / "api.md").open("a", encoding="utf-8") as page:  # mkdocstrings fills these in
        page.writelines(f"\n## {module}\n\n::: {module}\n" for module in public_modules())
    if broken := broken_links():
        sys.exit("\n".join(broken))


if __name__ == "__main__":
    main()
