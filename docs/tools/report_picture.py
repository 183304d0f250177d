"""Make the README's picture of a report: `python docs/tools/report_picture.py`.

This performs the README's first run, in which the shop charges an order twice, and takes a screenshot
of the report. It needs chromium, and what the README installs for the shop.
"""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

README = Path(__file__).parents[2] / "README.md"
PICTURE = Path(__file__).parents[1] / "figures" / "report.png"

BROWSER = (
    "chromium", "--headless", "--disable-gpu", "--disable-quic", "--no-first-run",
    "--disable-background-networking", "--disable-component-update", "--disable-sync",
    "--hide-scrollbars", "--window-size=1280,640",
    *(["--no-sandbox"] if os.geteuid() == 0 else []),  # Chromium refuses to run as root otherwise
)  # fmt: skip


def main() -> None:
    """Write the picture, and print the output of the run."""
    with tempfile.TemporaryDirectory() as scratch:
        Path(scratch, "examples").symlink_to(README.with_name("examples"))
        shown = next(line for line in README.read_text().splitlines() if line.startswith("$ gong"))
        run = [sys.executable, "-m", *shown.split()[1:]]
        if subprocess.run(run, cwd=scratch, check=False).returncode != 1:  # noqa: S603 - a fixed command
            sys.exit("the run found no violation; try again")
        report = Path(scratch, "runs", "latest", "report.html").as_uri()
        shot = [*BROWSER, f"--user-data-dir={scratch}/profile", f"--screenshot={PICTURE}", report]
        subprocess.run(shot, check=True, capture_output=True)  # noqa: S603 - a fixed command


if __name__ == "__main__":
    main()
