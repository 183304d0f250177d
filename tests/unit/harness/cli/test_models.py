"""Where `gong check` finds its model, and how it reports errors in a user's own."""

import gzip
import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.command_line import Gong, caller

READ = '{"process": 1, "f": "read", "output": 0, "call": 1, "return": 2}\n'

MODEL = """\
import gong
{top}
class Mine(gong.Model):
    name, initial = "mine", 0
    def step(self, state, action):
        return {step}
    {more}
"""


@pytest.fixture
def gong(
    capsys: pytest.CaptureFixture[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Gong]:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", list(sys.path))
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    Path("h.jsonl").write_text(READ)
    yield caller(capsys)
    sys.modules.pop("mine", None)


def write_model(top: str = "", step: str = "state", more: str = "") -> None:
    Path("mine.py").write_text(MODEL.format(top=top, step=step, more=more))


def write_run(**header: object) -> None:
    Path("run").mkdir()
    text = f"{json.dumps({'history': 1, **header})}\n{READ}"
    Path("run/history.jsonl.gz").write_bytes(gzip.compress(text.encode()))


@pytest.mark.medium
@pytest.mark.parametrize(
    ("header", "arguments", "expected"),
    [
        ({"initial": 0}, (), ("kv", "linearizable", True)),
        ({"initial": 0}, ("--model", "kv"), ("kv", "linearizable", True)),
        ({"initial": 0}, ("--initial", "5"), ("kv", "linearizable", False)),
        ({"initial": 0}, ("--model", "register"), ("register", "linearizable", False)),
        ({"initial": 0, "consistency": "sequential"}, (), ("kv", "sequential", True)),
        ({"initial": 0, "system": "gong", "protocol": "mdl"}, (), ("kv", "mdl", True)),
        ({"consistency": "mdl"}, ("--consistency", "sequential"), ("kv", "sequential", False)),
    ],
)
def test_the_header_supplies_what_the_arguments_do_not(
    gong: Gong, header: dict[str, Any], arguments: tuple[str, ...], expected: tuple[object, ...]
) -> None:
    write_run(model="kv", **header)
    found = json.loads(gong("check", "run", "--json", *arguments).out)
    assert (found["model"], found["consistency"], found["valid"]) == expected


def test_a_certificate_records_the_initial_state_of_the_header(gong: Gong) -> None:
    write_run(model="register", initial=0)
    assert gong("check", "run", "--certificate", "c.json").code == 0
    assert gong("verify", "run", "c.json").code == 0


def test_code_that_a_header_names_is_not_run(gong: Gong) -> None:
    write_model(top="open('ran', 'w').close()")
    write_run(model="mine.py:Mine")
    result = gong("check", "run")
    assert result.code == 254
    assert "pass --model" in result.err
    assert not Path("ran").exists()


@pytest.mark.parametrize("name", ["mine.py:Mine", "mine.py:mine", "mine.py", "mine:Mine"])
def test_a_model_is_named_like_a_system(gong: Gong, name: str) -> None:
    write_model()
    options = "--certificate", "c.json", "--known-failure", "blind model"
    assert gong("check", "h.jsonl", "--model", name, *options).code == 0
    assert gong("verify", "h.jsonl", "c.json").code == 0


@pytest.mark.medium
@pytest.mark.parametrize("name", ["mine.py:Mine", "mine:Mine"])
@pytest.mark.parametrize(
    ("code", "line", "error"),
    [
        ({"top": "undefined"}, 2, "NameError"),
        ({"top": "def"}, 2, "SyntaxError"),
        ({"top": "import no_such_module"}, 2, "ModuleNotFoundError"),
        ({"top": "gong.nothing"}, 2, "AttributeError"),
        ({"top": "raise SystemExit(0)"}, 2, "SystemExit"),
        ({"step": "1 / 0"}, 6, "ZeroDivisionError"),
        ({"top": "import json", "step": "json.loads('')"}, 6, "JSONDecodeError"),
        ({"more": "def __init__(self): [][0]"}, 7, "IndexError"),
        ({"more": "def partition(self, operation): {}[0]"}, 7, "KeyError"),
        ({"more": "def parse_initial(self, value): {}[0]"}, 7, "KeyError"),
        ({"step": "gong.ILLEGAL", "more": "def describe(self, action): {}[0]"}, 7, "KeyError"),
    ],
)
def test_an_exception_in_a_model_is_the_users_error(
    gong: Gong, name: str, code: dict[str, str], line: int, error: str
) -> None:
    write_model(**code)
    result = gong("check", "h.jsonl", "--model", name, "--initial", "0")
    assert result.code == 254
    assert f"mine.py, line {line}: " in result.err
    assert error in result.err
    assert result.err.count("\n") == 1


@pytest.mark.parametrize("step", ["state", "gong.ILLEGAL"])
def test_verify_reports_an_exception_in_a_model(gong: Gong, step: str) -> None:
    write_model(step=step)
    gong("check", "h.jsonl", "--model", "mine.py:Mine", "--certificate", "c.json")
    write_model(step="1 / 0")
    result = gong("verify", "h.jsonl", "c.json", "--model", "mine.py:Mine")
    assert result.code == 254
    assert "mine.py, line 6: " in result.err


@pytest.mark.parametrize(
    ("name", "message"),
    [("other.py:Mine", "there is no file other.py"), ("mine.py:Other", "defines are: Mine")],
)
def test_a_missing_model_is_refused(gong: Gong, name: str, message: str) -> None:
    write_model()
    result = gong("check", "h.jsonl", "--model", name)
    assert result.code == 254
    assert message in result.err
