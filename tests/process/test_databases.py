"""The commands and programs of docs/transactions.md, against real databases."""

import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from gong.harness.adapters import mariadb, postgres
from gong.harness.adapters.programs import find_program
from tests.support.needed import is_missing
from tests.support.processes import processes_naming

pytestmark = pytest.mark.process

PAGE = (Path(__file__).parents[2] / "docs" / "transactions.md").read_text()


def blocks(section: str, language: str) -> list[str]:
    text = PAGE.partition(f"\n## {section}\n")[2].partition("\n## ")[0]
    found = re.findall(rf"^```{language}\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)
    assert found
    return found


def commands(section: str) -> list[tuple[list[str], str]]:
    """Return the arguments of each command in a section, with the output that the page shows."""
    parts = "".join(blocks(section, "console")).split("$ gong ")[1:]
    return [(shlex.split(part.partition("\n")[0]), part.partition("\n")[2]) for part in parts]


def python(*arguments: str, cwd: Path) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-P", "-m", *arguments]
    return subprocess.run(
        command, cwd=cwd, capture_output=True, text=True, check=False, timeout=300
    )


def follow(section: str, directory: Path) -> None:
    """Run a section's commands, and compare their verdicts and anomalies with those of the page.

    Each run is short at first. On a slow machine that may show too little, so it is then repeated
    for longer. A violation where the page shows none is never retried.
    """
    for arguments, shown in commands(section):
        verdict = re.match(r"(NOT )?\S+", shown)[0]
        anomalies = re.findall(r"^  (\S+ \([a-z ]+\):)", shown, re.MULTILINE)
        limits = [["--time-limit", s] for s in ("1.5", "10", "30")] if "run" in arguments else [[]]
        for limit in limits:
            done = python("gong", *arguments, *limit, cwd=directory)
            if done.returncode != 2 and all(anomaly in done.stdout for anomaly in anomalies):
                break
        assert done.returncode == verdict.startswith("NOT"), done.stdout + done.stderr
        assert done.stdout.startswith(verdict)
        assert all(anomaly in done.stdout for anomaly in anomalies), done.stdout


def require(system: mariadb.System | postgres.Transactions) -> None:
    if missing := system.missing():
        is_missing(missing)


def test_mariadb_loses_updates(tmp_path: Path) -> None:
    require(mariadb.System())
    server = subprocess.check_output(
        [find_program("mariadbd", "/usr/sbin"), "--version"], text=True
    )
    if tuple(map(int, re.search(r"Ver (\d+)\.(\d+)", server).groups())) >= (11, 6):
        pytest.skip("this version of MariaDB prevents lost updates by default")
    follow("Find a lost update in MariaDB", tmp_path)
    assert processes_naming(tmp_path) == {}


def test_postgres_has_write_skew_unless_it_is_serializable(tmp_path: Path) -> None:
    require(postgres.Transactions())
    follow("Find write skew in PostgreSQL", tmp_path)  # only its owner can enter tmp_path


def test_an_adapter_for_a_running_database(system, tmp_path: Path, monkeypatch) -> None:
    require(postgres.Transactions())
    (adapter,) = blocks("Test your own database", "python")
    assert len(adapter.splitlines()) < 30
    (tmp_path / "mydb.py").write_text(adapter)
    address = system(postgres.Transactions).node().address()
    monkeypatch.setenv("TEST_DATABASE_URL", f"postgresql://gong@{address}/postgres")
    follow("Test your own database", tmp_path)


def test_a_recorded_history_is_explained_drawn_and_verified(tmp_path: Path) -> None:
    (tmp_path / "skew.jsonl").write_text(*blocks("Check a recorded history", "jsonl"))
    for arguments, shown in commands("Check a recorded history"):
        printed = python("gong", *arguments, cwd=tmp_path).stdout
        assert re.sub(r"; [\d.]+ s, .*", "", printed) == re.sub(r"; [\d.]+ s, .*", "", shown)
    assert (tmp_path / "skew.html").read_text().count('<g class="edge rw">') == 2


def test_the_tests_on_the_page_pass(tmp_path: Path) -> None:
    (tmp_path / "test_isolation.py").write_text(*blocks("Record transactions in Python", "python"))
    done = python("pytest", "-q", "-p", "no:hypothesispytest", cwd=tmp_path)
    assert "3 passed" in done.stdout, done.stdout + done.stderr
