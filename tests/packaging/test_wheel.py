"""One wheel with exactly one package, which works where nothing else of ours is, and beside anybody's files.

GONG_WHEEL names a wheel of this tree that was built already. Without it, one is built from a copy of the tree,
so that the build directory of the checkout stays as it is. That needs the package index, for the build backend.
"""

import json
import os
import platform
import shutil
import subprocess
import sys
import sysconfig
import textwrap
import venv
from importlib.util import find_spec
from pathlib import Path, PurePosixPath
from zipfile import ZipFile

import pytest

from tests.support.needed import is_missing
from tests.support.node.web_example import sell_seats

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
PARTS = ("node", "checker", "history", "clients", "harness")
NOT_SOURCES = shutil.ignore_patterns(
    ".venv", ".git", ".*_cache", ".hypothesis", "__pycache__", "runs", "build", "dist"
)

HISTORY = (
    '{"history": 1, "model": "kv"}\n'
    '{"index":0,"time":0,"type":"invoke","process":0,"f":"put","key":"x","value":"1"}\n'
    '{"index":1,"time":5,"type":"ok","process":0,"f":"put","key":"x","value":"1"}\n'
    '{"index":2,"time":6,"type":"invoke","process":1,"f":"get","key":"x"}\n'
    '{"index":3,"time":9,"type":"ok","process":1,"f":"get","key":"x","value":VALUE}\n'
)


@pytest.fixture(scope="module")
def wheel(tmp_path_factory: pytest.TempPathFactory) -> Path:
    if (ready := os.environ.get("GONG_WHEEL")) is not None:
        return Path(ready)
    place = tmp_path_factory.mktemp("wheel")
    shutil.copytree(ROOT, place / "source", ignore=NOT_SOURCES)
    run(sys.executable, "-m", "build", "--wheel", "--outdir", place, place / "source", cwd=place)
    (built,) = place.glob("*.whl")
    return built


@pytest.fixture(scope="module")
def gong(wheel: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The console script in a new environment that borrows only our dependencies.

    The directory of the present environment is on its path, but the hooks in it that would lead
    to the checkout are not run.
    """
    place = tmp_path_factory.mktemp("borrowing")
    venv.create(place, symlinks=True)
    (site,) = place.glob("lib/python*/site-packages")
    (site / "borrowed.pth").write_text(sysconfig.get_path("purelib") + "\n")
    pip = (sys.executable, "-m", "pip", "--python", place / "bin" / "python")
    run(*pip, "install", "--quiet", "--no-deps", "--ignore-installed", wheel, cwd=place)
    return place / "bin" / "gong"


def run(*command: object, cwd: Path, code: int = 0) -> str:
    done = subprocess.run(
        [*map(str, command)], cwd=cwd, capture_output=True, text=True, check=False
    )
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout


def names(wheel: Path) -> list[PurePosixPath]:
    with ZipFile(wheel) as archive:
        return [PurePosixPath(name) for name in archive.namelist() if not name.endswith("/")]


def test_the_wheel_holds_exactly_one_package(wheel: Path) -> None:
    top = {name.parts[0] for name in names(wheel)}
    assert {name for name in top if not name.endswith(".dist-info")} == {"gong"}
    assert len(top) == 2


def test_every_module_is_in_the_wheel_and_no_source_of_native_code_is(wheel: Path) -> None:
    inside = {str(name) for name in names(wheel)}
    for part in PARTS:
        for module in (ROOT / part).rglob("*.py"):
            assert f"gong/{module.relative_to(ROOT)}" in inside
    allowed = {".py", ".pyi", ".typed", ".so", ".html", ".css", ".js", ".j2", ".sh", ".preload"}
    ours = {name for name in names(wheel) if name.parts[0] == "gong"}
    strange = {str(name) for name in ours if name.suffix not in allowed}
    built = {"gong-supervisor", "gong-keeper", "voidstar.library"}
    assert strange <= {f"gong/node/{name}" for name in built}


def test_every_native_part_is_installed_and_starts(gong: Path, tmp_path: Path) -> None:
    shutil.which("c++") or is_missing("apt install g++")
    python = gong.parent / "python"
    run(python, "-m", "gong.native_parts", cwd=tmp_path)
    modules = "gong.checker._native, gong.history._native, gong.node._native"
    run(python, "-c", f"import {modules}", cwd=tmp_path)
    (folder,) = gong.parents[1].glob("lib/python*/site-packages/gong/node")
    assert all(os.access(program, os.X_OK) for program in folder.glob("gong-*"))
    if sys.platform == "linux" and platform.machine() in {"x86_64", "aarch64"}:
        assert (folder / "clock_shim.preload").exists()
        assert (folder / "gong-keeper").exists()
        assert (folder / "voidstar.library").exists()
        run(folder / "gong-supervisor", cwd=tmp_path, code=125)  # it prints its usage


def test_the_wheel_carries_licence_and_script(wheel: Path) -> None:
    with ZipFile(wheel) as archive:
        (scripts,) = (n for n in archive.namelist() if n.endswith("entry_points.txt"))
        assert "gong = gong.harness.cli:main" in archive.read(scripts).decode().replace(
            "gong=", "gong = "
        )
        assert any(name.endswith("LICENSE") for name in archive.namelist())


@pytest.mark.parametrize(
    ("value", "code", "verdict"),
    [('"1"', 0, "linearizable"), ("null", 1, "not-linearizable")],
    ids=["good", "bad"],
)
def test_a_history_is_checked_in_an_empty_directory(
    gong: Path, tmp_path: Path, value: str, code: int, verdict: str
) -> None:
    history = tmp_path / "history.jsonl"
    history.write_text(HISTORY.replace("VALUE", value))
    empty = tmp_path / "empty"
    empty.mkdir()
    out = run(gong, "check", "--model", "kv", "--json", history, cwd=empty, code=code)
    assert json.loads(out)["verdict"] == verdict
    assert list(empty.iterdir()) == []


def test_the_installed_code_is_that_of_the_wheel(gong: Path, tmp_path: Path) -> None:
    code = "import gong; print(gong.__file__); print(gong.node.__file__)"
    python = gong.parent / "python"
    for line in run(python, "-c", code, cwd=tmp_path).split():
        assert Path(line).is_relative_to(gong.parents[1])


def test_a_cluster_runs_from_the_wheel(gong: Path, tmp_path: Path) -> None:
    """Its replicas are started as `python -m gong`, which must find itself again."""
    options = ["--replicas", "1", "--clients", "2", "--rate", "100", "--time-limit", "1", "--json"]
    result = json.loads(run(gong, "run", *options, cwd=tmp_path))
    assert result["verdict"] == "linearizable"
    assert (tmp_path / "runs" / "latest" / "report.html").exists()


async def test_a_fastapi_application_replicates_an_object(gong: Path, tmp_path: Path) -> None:
    if not (find_spec("fastapi") and find_spec("uvicorn")):
        is_missing("pip install -r examples/shop/requirements.txt")
    await sell_seats(gong.parent / "python", tmp_path)


THEIRS = {
    "clients/__init__.py": "ours = True\n",
    "harness/__init__.py": "ours = True\n",
    "node/__init__.py": "ours = True\n",
    "history.py": "ours = True\n",
    "checker.py": "ours = True\n",
    "test_ours.py": """
        import checker, clients, harness, history, node

        import gong

        def test_names_are_ours(simulate_seeds):
            assert all(part.ours for part in (checker, clients, harness, history, node))
            assert gong.find_model("kv").name == "kv"
            assert callable(simulate_seeds)
        """,
}
"""A project whose packages are called as gong's parts are."""


@pytest.fixture(scope="module")
def project(wheel: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The project, installed into an environment of its own; then gong, by pip, with what it needs."""
    place = tmp_path_factory.mktemp("project")
    venv.create(place / "venv", symlinks=True, with_pip=True)
    (site,) = (place / "venv").glob("lib/python*/site-packages")
    for folder in (place, site):
        for name, text in THEIRS.items():
            path = folder / name
            path.parent.mkdir(exist_ok=True)
            path.write_text(textwrap.dedent(text))
    run(place / "venv/bin/pip", "install", "--quiet", wheel, cwd=place)
    return place


def test_a_project_with_packages_named_as_our_parts_keeps_them(project: Path) -> None:
    """And the dependencies that the wheel names are all that it needs."""
    (project / "h.jsonl").write_text(HISTORY.replace("VALUE", '"1"'))
    programs = project / "venv" / "bin"
    out = run(programs / "gong", "check", "--model", "kv", "h.jsonl", cwd=project)
    assert "linearizable" in out.lower()
    options = ["--replicas", "1", "--clients", "2", "--rate", "100", "--time-limit", "1"]
    run(programs / "gong", "run", *options, cwd=project)
    run(programs / "pip", "install", "--quiet", "pytest", cwd=project)
    # Without bytecode: pytest has its own, and pip does not know of it.
    run(programs / "python", "-B", "-m", "pytest", "-q", cwd=project)
    run(programs / "pip", "uninstall", "--quiet", "--yes", "gong", cwd=project)
    (site,) = (project / "venv").glob("lib/python*/site-packages")
    for folder in (project, site):
        for name, text in THEIRS.items():
            assert (folder / name).read_text() == textwrap.dedent(text)
    assert not (site / "gong").exists()


@pytest.mark.parametrize("module", ["gong.harness", "gong"])
def test_the_command_is_a_module_too(gong: Path, tmp_path: Path, module: str) -> None:
    assert "version" in run(gong.parent / "python", "-m", module, "--version", cwd=tmp_path)
