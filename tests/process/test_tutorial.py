"""docs/tutorial.md is followed word for word, in an empty directory."""

import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest

ROOT: Final = Path(__file__).parents[2]
PAGE: Final = (ROOT / "docs" / "tutorial.md").read_text()
EXAMPLES: Final = ROOT / "docs" / "examples" / "own_server"
TIMEOUT_S: Final = 180

FILES: Final = dict(re.findall(r"^```python\n# (\S+)\n(.*?)^```$", PAGE, re.MULTILINE | re.DOTALL))
BLOCKS: Final = re.findall(r"^```console\n(.*?)^```$", PAGE, re.MULTILINE | re.DOTALL)


def steps() -> list[tuple[str, str]]:
    """Return the commands after the installation, each with the output that the page shows."""
    installation, *others = BLOCKS
    assert "pip install" in installation
    return re.findall(r"^\$ (.+)\n((?:(?!\$ ).*\n)*)", "".join(others), re.MULTILINE)


def labels(output: str) -> list[str]:
    """Return the verdict and the labels of the figures. Remarks, faults and errors vary."""
    (figures,) = re.findall(r"(?ms)^  operations .*?\n$", output)
    links = output.rpartition("\n\n")[2]
    return [output.partition("\n")[0], *re.findall(r"(?m)^  [a-z]+", figures + links)]


def finding(output: str) -> bool:
    """Return whether the output reports a stale read."""
    return re.search(r'Stale read on key "\w+": ', output) is not None


def words(output: str) -> list[str]:
    """Without line breaks and times."""
    return re.sub(r"\d+\.\d\d s", "", output).split()


@pytest.mark.process
@pytest.mark.slow
def test_every_command_of_the_page_does_what_it_shows(tmp_path: Path) -> None:
    assert any("--nemesis all" in command for command, _ in steps())
    for name, text in FILES.items():
        (tmp_path / name).write_text(text)
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    for command, shown in steps():
        if command.startswith("cat "):
            (tmp_path / command.removeprefix("cat ")).write_text(shown)
        done = subprocess.run(
            ["bash", "-c", command],
            cwd=tmp_path,
            env={**os.environ, "PATH": path},
            capture_output=True,
            text=True,
            timeout=TIMEOUT_S,
            check=False,
        )
        said = f"{command}\n{done.stdout}{done.stderr}"
        assert done.returncode == ("not linearizable" in shown.lower()), said
        assert finding(done.stdout) == finding(shown), said
        if command.startswith("gong run"):
            assert labels(done.stdout) == labels(shown), said
        elif command.startswith(("gong check", "cat ")):
            assert words(done.stdout) == words(shown), said
    reports = re.findall(r"^report: (\S+)$", PAGE, re.MULTILINE)
    assert reports
    for report in (*reports, "runs/latest/report.html", "log.html"):
        assert (tmp_path / report).exists()


def test_the_programs_of_the_page_are_those_of_the_examples() -> None:
    examples = {
        path.name: "".join(path.read_text().splitlines(keepends=True)[1:])  # a word to the linter
        for path in EXAMPLES.glob("*.py")
    }
    assert examples == FILES


def test_an_adapter_has_less_than_sixty_lines() -> None:
    assert len(FILES["adapter.py"].splitlines()) < 60
