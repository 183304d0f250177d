"""The commands and programs of docs/databases/transactions.md, against real databases."""

import re
import subprocess

import pytest

from gong.harness.adapters import mariadb, postgres
from gong.harness.adapters.programs import find_program
from tests.support.needed import is_missing
from tests.support.pages import Step, files, follows
from tests.support.processes import processes_naming


def require(system):
    if missing := system.missing():
        is_missing(missing)


@follows("databases/transactions.md", Step("--system mariadb", tries=2))
def test_mariadb_loses_updates(page):
    require(mariadb.System())
    server = subprocess.check_output(
        [find_program("mariadbd", "/usr/sbin"), "--version"], text=True
    )
    if tuple(map(int, re.search(r"Ver (\d+)\.(\d+)", server).groups())) >= (11, 6):
        pytest.skip("this version of MariaDB prevents lost updates by default")
    page.follow()
    assert processes_naming(page.folder) == {}


@follows(
    "databases/transactions.md",
    Step("--system postgres", tries=2),
    Step("gong check runs/latest", varies=True),
)
def test_postgres_has_write_skew_unless_it_is_serializable(page):
    require(postgres.Transactions())
    page.follow()


@follows("databases/transactions.md", "mydb.py")
def test_an_adapter_tests_a_running_database(page, system):
    require(postgres.Transactions())
    assert len(files(page.text)["mydb.py"].splitlines()) < 30
    address = system(postgres.Transactions).node().address()
    page.shell(f"export TEST_DATABASE_URL=postgresql://gong@{address}/postgres")
    page.follow()


@follows("databases/transactions.md")
def test_the_tests_on_the_page_pass(page):
    status, printed = page.shell("pytest -q -p no:hypothesispytest")
    assert status == 0, printed
