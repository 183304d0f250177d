"""The example of the page on test templates, with this machine's Python and SDK."""

import json
import re
import shutil
import subprocess
import sys
import sysconfig
from importlib.util import find_spec
from pathlib import Path

import pytest

from gong.harness.virtual.supervisor import why_not
from tests.support.harness.images import write_image
from tests.support.pages import agrees, commands, read

PAGE = "applications/test-templates.md"
EXAMPLE = Path(__file__).parents[2] / "examples/test-templates"
_REPLACED = "It needs Docker. The test below runs the example with an archive instead."
NOT_RUN = {(PAGE, part): _REPLACED for part in ("cd examples", "docker", "gong ")}


def without_numbers(text):
    """Remove the counts and IDs, which depend on the machine's Python."""
    return re.sub(r"\w*\d\w*", "", text)


@pytest.mark.process
def test_the_example_loses_notes_until_it_writes_through(tmp_path, image_cache, monkeypatch):
    if problem := why_not():
        pytest.skip(problem)
    shutil.copytree(EXAMPLE, tmp_path, dirs_exist_ok=True)
    python, sdk = (
        Path(sys.executable).resolve(),
        find_spec("antithesis").submodule_search_locations[0],
    )
    files = {f"/app/{name}": (EXAMPLE / name).read_text() for name in ("server.py", "ready.py")}
    files["/usr/local/bin/python3"] = f'#!/bin/sh\nexec {python.name} "$@"\n'
    write_image(
        tmp_path / "images",
        "gong-example-notes",
        programs=("sh", "env", "test", str(python)),
        files=files,
        Env=[f"PYTHONHOME={sys.base_prefix}", "PYTHONPATH=/sdk"],
    )
    libraries = sysconfig.get_path("stdlib"), f"/usr/lib/{sysconfig.get_config_var('MULTIARCH')}"
    volumes = {"volumes": [f"{Path(sdk).parent}:/sdk:ro", *(f"{at}:{at}:ro" for at in libraries)]}
    override = {"services": {"notes": volumes, "client": volumes}}
    (tmp_path / "compose.override.yaml").write_text(json.dumps(override))

    line, shown = commands(read(PAGE))[2]

    def run():
        command = [sys.executable, "-m", *line.split(), "--images", "images"]
        return subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)

    broken = run()
    assert broken.returncode == 1, broken.stdout + broken.stderr
    assert agrees(without_numbers(shown), without_numbers(broken.stdout)), broken.stdout
    monkeypatch.setenv("WRITE_THROUGH", "1")
    fixed = run()
    assert fixed.returncode == 0, fixed.stdout + fixed.stderr
    assert (
        "and 0 of them are missing"
        in (tmp_path / "runs/latest/logs/client.commands.log").read_text()
    )
