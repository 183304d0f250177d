"""Under a cap of 1 GB, small files are read, and endless lines are refused."""

import gzip
import subprocess
import sys

import pytest

pytestmark = pytest.mark.process


@pytest.fixture(autouse=True)
def whole_cap(monkeypatch):
    monkeypatch.delenv("PYTEST_XDIST_WORKER_COUNT", raising=False)  # the workers would share it


def capped(*arguments):
    command = ["sh", "-c", 'ulimit -v 1000000 && exec "$@"', "sh", sys.executable, *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def test_a_small_table_is_checked(tmp_path):
    file = tmp_path / "small.csv"
    file.write_text("process,f,value,output,call,return\n1,write,5,,1,2\n2,read,,5,3,4\n")
    done = capped("-m", "gong", "check", file)
    assert done.returncode == 0, done.stderr


def test_an_endless_line_does_not_end_the_check_of_a_store(tmp_path):
    endless = gzip.compress(b'{"value": "') + gzip.compress(b"a" * 2**22) * 512
    short = gzip.compress(b'{"process": 1, "f": "read", "output": null, "call": 1, "return": 2}\n')
    for name, data in ("a", endless), ("b", short):
        (tmp_path / name).mkdir()
        (tmp_path / name / "history.jsonl.gz").write_bytes(data)
    done = capped("-m", "gong", "check", tmp_path)
    assert done.returncode == 254, done.stderr
    assert "a line is longer than" in done.stdout
    assert "b: linearizable" in done.stdout


def test_a_run_that_does_not_fit_into_memory_has_its_reason_once(tmp_path):
    for name in "ab":
        (tmp_path / name).mkdir()
        (tmp_path / name / "history.jsonl").write_bytes(b'[{"value": "%b"}]' % (b"a" * 2**21))
    done = capped("-m", "gong", "check", tmp_path, "--memory-limit", "1")
    assert done.returncode == 2, done.stderr
    assert done.stdout.count("the memory limit of 1 MB was reached") == 2


def test_an_endless_line_in_a_backup_is_refused(tmp_path):
    with (tmp_path / "backup").open("wb") as file:
        file.write(b'{"gong-backup":1,"cluster":"c","protocol":"p","shards":1,"made":""}\n["')
        file.truncate(2**31)
    program = "import sys; from gong.node.backup_file import Path, check; check(Path(sys.argv[1]))"
    assert "is truncated" in capped("-c", program, file.name).stderr.splitlines()[-1]
