"""Make the README's picture of a report: `python docs/tools/report_picture.py`.

This takes a screenshot of the timeline of `runs/latest`, so first perform the README's run of etcd, and
copy its output into the README. It needs chromium.
"""

import os
import re
import subprocess
import tempfile
from pathlib import Path

PICTURE = Path(__file__).parents[1] / "figures" / "report.png"

BROWSER = (
    "chromium", "--headless", "--disable-gpu", "--disable-quic", "--no-first-run",
    "--disable-background-networking", "--disable-component-update", "--disable-sync",
    "--hide-scrollbars", "--window-size=1100,500", "--force-device-scale-factor=1.5",
    *(["--no-sandbox"] if os.geteuid() == 0 else []),  # Chromium refuses to run as root otherwise
)  # fmt: skip


ONLY_THE_TIMELINE = """<style>
header, main > :not(#timeline), #summarised, #count, #details, #charts, #panels, .legend, .note { display: none; }
.workbench { display: block; }
body { padding: 6px 12px; }
</style>"""


def main() -> None:
    """Write the picture."""
    page = Path("runs/latest/report.html").read_text("utf-8")
    # The page's security policy would refuse another style.
    page = re.sub(r"<meta http-equiv.*>", "", page, count=1)
    with tempfile.TemporaryDirectory() as scratch:
        copy = Path(scratch, "report.html")
        copy.write_text(page.replace("</head>", f"{ONLY_THE_TIMELINE}</head>", 1), "utf-8")
        report = copy.as_uri()
        shot = [*BROWSER, f"--user-data-dir={scratch}/profile", f"--screenshot={PICTURE}", report]
        subprocess.run(shot, check=True, capture_output=True)  # noqa: S603 - a fixed command


if __name__ == "__main__":
    main()
