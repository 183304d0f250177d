"""`gong check` agrees with `gong.check`, keeps its memory limit, and needs no Unix modules."""

import json
import os
import subprocess
import sys

import pytest

import gong
from gong.checker import find_model
from gong.harness.cli import main
from gong.history.formats.saving import save
from tests.support.paths import TESTS
from tests.support.strategies import operation

STALE = TESTS / "data" / "histories" / "bad" / "register-stale-read.jsonl"


@pytest.mark.medium
@pytest.mark.parametrize("consistency", ["linearizable", "mdl"])
@pytest.mark.parametrize("engine", ["auto", "reference"])
def test_the_command_and_the_function_give_one_counterexample(
    consistency, engine, tmp_path, capsys
):
    rows = [*(("write", value, None) for value in range(9)), ("read", None, None)]
    operations = [operation(i, *row, call=2 * i, return_=2 * i + 1) for i, row in enumerate(rows)]
    path = tmp_path / "history.jsonl"
    save(path, gong.History(operations=operations, header={"model": "register"}))
    with pytest.raises(SystemExit):
        main(["check", str(path), "--json", "--consistency", consistency, "--engine", engine])
    printed = json.loads(capsys.readouterr().out)["counterexample"]
    verdict = gong.check(
        gong.load(path), find_model("register"), consistency=consistency, engine=engine
    )
    assert printed["operations"] == list(verdict.counterexample.operations)
    assert printed["explanation"] == verdict.counterexample.explanation


def run_after(prelude, *arguments):
    code = f"{prelude}\nfrom gong.harness.cli import main; main()"
    command = [sys.executable, "-c", code, *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False)


needs_proc = pytest.mark.skipif(sys.platform != "linux", reason="the test reads /proc")


@pytest.mark.slow
@needs_proc
@pytest.mark.skipif("ASAN_OPTIONS" in os.environ, reason="the sanitizer adds memory of its own")
@pytest.mark.parametrize(
    ("header", "line", "count"),
    [
        ("process,f,value,call,return\n", "1,write,N,N0,N1\n", 400_000),
        ("", '{"process":1,"f":"write","value":N,"call":N0,"return":N1}\n', 1_200_000),
        ("", "{:process N :type :invoke :f :write :value N.5}\n", 400_000),
    ],
    ids=["csv", "jsonl", "edn"],
)
def test_the_memory_limit_holds_while_a_file_loads(header, line, count, tmp_path):
    path = tmp_path / "large"
    with path.open("w") as file:
        file.write(header)
        file.writelines(line.replace("N", str(n)) for n in range(1, count))
    done = run_after("pass", "check", path, "--model=register", "--memory-limit=60", "--json")
    path.unlink()
    result = json.loads(done.stdout)
    assert done.returncode == 2
    assert result["reason"] == "the memory limit of 60 MB was reached while the history was loaded"
    assert result["peak_rss_mb"] < 90
