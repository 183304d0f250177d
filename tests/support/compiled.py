"""Compile the C programs of the process tests."""

import os
import shutil
import subprocess
from pathlib import Path

from tests.support.needed import is_missing


def compiled(source: Path, program: Path) -> Path:
    """Build `program`, or copy it from the folder GONG_TEST_PROGRAMS, which .ci/aarch64 fills."""
    if folder := os.environ.get("GONG_TEST_PROGRAMS"):
        shutil.copy(Path(folder, source.stem), program)
    else:
        compiler = shutil.which("cc") or is_missing("apt install gcc")
        subprocess.run([compiler, "-w", "-pthread", "-o", program, source, "-lrt"], check=True)
    return program
