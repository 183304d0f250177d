"""What is imported for a small job, and that public names are the same for a program and for its type checker."""

import ast
import subprocess
import sys
from importlib import import_module
from pathlib import Path

import pytest

HISTORY = """
{"type": "invoke", "process": 1, "f": "write", "value": "blue"}
{"type": "ok",     "process": 1, "f": "write", "value": "blue"}
{"type": "invoke", "process": 2, "f": "read"}
{"type": "ok",     "process": 2, "f": "read",  "value": "blue"}
"""

HEAVY = {
    "cbor2", "concurrent.futures", "fractions", "jinja2", "json", "logging", "rich", "tempfile",
    "trio",
    "gong.checker.models.catalogue",
    "gong.checker.linearizability.specialized", "gong.checker.linearizability.shrink.work",
    "gong.checker.linearizability.per_key", "gong.checker.sequential",
    "gong.checker.linearizability.search.general", "gong.checker.linearizability.search.prepare",
    "gong.checker.linearizability.variants", "gong.checker.linearizability.streaming",
    "gong.checker.linearizability.excerpts", "gong.clients", "gong.harness.cli.outputs",
    "gong.harness.report", "gong.history.formats.cbor_codec", "gong.history.schema.dialects",
    "gong.history.formats.edn", "gong.history.formats.tables", "gong.history.pairing",
    "gong.history.recording.recorder", "gong.history.schema.records", "gong.history.formats.merge",
    "gong.node",
}  # fmt: skip


def imported_by(program: str) -> set[str]:
    """The modules that a new interpreter has when the program ends.

    `-X importtime` would not do: it passes over what `import_module` imports.
    """
    tell = "import atexit, sys; atexit.register(lambda: print(*sys.modules, file=sys.stderr))"
    done = subprocess.run(
        [sys.executable, "-c", f"{tell}\n{program}"], capture_output=True, text=True, check=True
    )
    return set(done.stderr.split())


@pytest.mark.slow
def test_checking_a_small_register_imports_no_engines_or_heavy_modules(tmp_path: Path) -> None:
    history = tmp_path / "history.jsonl"
    history.write_text(HISTORY)
    arguments = ["check", str(history), "--model", "register"]
    loaded = imported_by(f"from gong.harness.cli import main; main({arguments})")
    assert "gong.checker.linearizability.columnar" in loaded
    assert loaded & HEAVY == set()


@pytest.mark.slow
def test_a_pass_of_a_class_imports_nothing_that_only_explains_other_verdicts(tmp_path) -> None:
    (history := tmp_path / "history.jsonl").write_text(HISTORY)
    (models := tmp_path / "models.py").write_text(
        "class Register:\n"
        "    def write(self, value): self.value = value\n"
        "    def read(self): return getattr(self, 'value', None)\n"
    )
    arguments = ["check", str(history), "--model", f"{models}:Register"]
    loaded = imported_by(f"from gong.harness.cli import main; main({arguments})")
    assert "gong.checker.doubting.own_models" in loaded  # only a pass gets there
    unneeded = ("explain.explanation", "explain.hard_keys", "support.shrink_steps")
    assert loaded & {f"gong.checker.{name}" for name in unneeded} == set()
    assert loaded & {"tempfile", "platform"} == set()


@pytest.mark.slow
@pytest.mark.parametrize("words", ["run -h", "search -h", "list models", "kv get -h"])
def test_a_text_is_printed_without_trio(words: str) -> None:
    assert "trio" not in imported_by(f"from gong.harness.cli import main; main({words.split()})")


@pytest.mark.slow
def test_a_violation_is_explained_if_all_imports_are_lazy(tmp_path: Path) -> None:
    history = tmp_path / "history.jsonl"
    history.write_text(HISTORY.replace('"read",  "value": "blue"', '"read", "value": null'))
    python = [sys.executable, "-X", "lazy_imports=all"]
    command = [*python, "-m", "gong", "check", str(history), "--model", "register"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 1
    assert "Stale read" in done.stdout


@pytest.mark.slow
def test_a_run_of_replicas_imports_no_optional_area(tmp_path: Path) -> None:
    arguments = ["run", "--faults", "none", "--time-limit", "2", "--out", str(tmp_path)]
    loaded = imported_by(
        "import gong.harness.run.factories.adapter, gong.harness.adapters.etcd\n"
        f"from gong.harness.cli import main; main({arguments})"
    )
    assert "gong.harness.report.page" in loaded
    areas = ("applications", "containers", "maelstrom")
    assert loaded & {f"gong.harness.{area}" for area in areas} == set()


@pytest.mark.slow
def test_gong_itself_and_its_pytest_plugin_import_nothing_of_its_parts() -> None:
    loaded = imported_by("import gong, gong.harness.simulation.pytest_plugin")
    ours = {name for name in loaded if name.startswith("gong.")}
    assert ours == {
        "gong.packages",
        "gong.harness",
        "gong.harness.simulation",
        "gong.harness.simulation.pytest_plugin",
    }


@pytest.mark.parametrize("package", ["gong", "gong.checker", "gong.history"])
def test_lazy_exports_match_the_names_that_a_type_checker_sees(package: str) -> None:
    module = import_module(package)
    assert module.__file__ is not None
    tree = ast.parse(Path(module.__file__).read_text())
    seen = {
        name.name: source.module
        for source in ast.walk(tree)
        if isinstance(source, ast.ImportFrom) and source.module != "gong.packages"
        for name in source.names
        if name.asname
    }
    assert sorted(module.__all__) == sorted(seen)
    assert seen.keys() <= set(dir(module))
    for name, source in seen.items():
        assert getattr(module, name) is getattr(import_module(str(source)), name)


def test_an_unknown_name_is_reported_as_missing() -> None:
    with pytest.raises(AttributeError, match=r"module 'gong.checker' has no attribute 'chekc'"):
        import_module("gong.checker").chekc  # noqa: B018
