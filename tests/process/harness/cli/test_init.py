"""`gong init` writes tests that pass on a correct server, whatever its replies look like."""

import json
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from gong.harness.cli import main
from gong.harness.first_test import trial

pytestmark = pytest.mark.process

SERVER = Path(__file__).parents[3] / "support/programs/one_writer.py"
HTTP = ("--put", "PUT /kv/{key} {value}", "--get", "GET /kv/{key}")
JSON = ("--put", 'PUT /kv/{key} {"value": "{value}"}', "--get", "GET /kv/{key}")
WORDS = ("--put", "SET {key} {value}", "--get", "GET {key}")
KILLS = ("--faults", "kill-leader", "--rate", "100", "--time-limit", "6")


@pytest.fixture
def init(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(trial, "_REPLICATION_S", 0)
    monkeypatch.setattr(trial, "_CANDIDACY_S", 0)
    shutil.copy(SERVER, tmp_path)

    def perform(style, *options, status=0):
        command = f"{sys.executable} -m one_writer --id {{id}} --listen {{address}} --style {style}"
        with pytest.raises(SystemExit) as ended:
            main(["init", "t.py", "--command", command, *options])
        printed = "".join(capsys.readouterr())
        assert ended.value.code == status, printed
        return printed

    return perform


def run(*options, status=0):
    """Run the test from another directory than its own."""
    Path("elsewhere").mkdir()
    command = [sys.executable, "-m", "gong.harness", "run", "../t.py", "--json", *options]
    done = subprocess.run(command, cwd="elsewhere", capture_output=True, text=True, check=False)
    assert done.returncode == status, done.stdout + done.stderr
    return json.loads(done.stdout)


@pytest.mark.parametrize(
    ("style", "options"),
    [
        ("odd", HTTP),
        ("vague", HTTP),
        ("integers", ("--put", "PUT /kv/{key.int} {value.int}", "--get", "GET /kv/{key.int}")),
        ("greets", (*WORDS, "--api", "lines")),
        ("unended", (*WORDS, "--api", "lines")),
        ("resp", (*WORDS, "--api", "resp")),
    ],
)
def test_a_correct_server_passes(init, style, options):
    printed = init(style, *options)
    assert ("cannot be told apart" in printed) == (style == "vague")
    assert "\x1b" not in printed
    assert sorted(path.name for path in Path().iterdir()) == ["one_writer.py", "t.py"]
    assert run("--rate", "100", "--time-limit", "2")["ok"]


@pytest.mark.parametrize("style", ["plain", "corrupt"])
def test_a_pass_shows_the_replies_that_may_be_corrupt_values(init, style):
    init("plain", *HTTP, "--nodes", "1")
    Path("t.py").write_text(Path("t.py").read_text().replace("plain", style))
    findings = run("--rate", "100", "--time-limit", "2")["findings"]
    gaps = [each["text"] for each in findings if each.get("untested")]
    assert any("such as '200 garbage'" in gap for gap in gaps) == (style == "corrupt")


def test_an_empty_body_without_a_length_does_not_prove_that_a_key_is_absent(init):
    assert "cannot be told apart" in init("unsized", *HTTP)


def test_a_refusal_that_only_a_candidate_gives_is_not_taken_for_an_absent_key(init, monkeypatch):
    monkeypatch.setattr(trial, "_CANDIDACY_S", 2)
    assert "cannot be told apart" in init("candidate", *HTTP)


@pytest.mark.parametrize(
    ("style", "advice"), [("late", "until it has applied"), ("once", "None was acknowledged")]
)
def test_the_advice_says_why_later_writes_were_not_read_back(init, style, advice):
    assert advice in init(style, *HTTP, status=2)


def test_a_leader_that_does_not_reply_is_named_with_its_log(init, monkeypatch):
    monkeypatch.setattr(trial, "ELECTION_S", 1)
    printed = init("silent", *HTTP, status=2)
    assert re.search(r"(n\d) did not reply to a write.*\nThe log of \1", printed)


def test_redirects_reach_each_leader_through_the_proxies(init):
    assert "redirected to" in init("json", *JSON)
    assert run(*KILLS, "--network", "proxies")["leader_changes"]


@pytest.mark.parametrize(
    "leads", ["", "def leads(self, node): return node.last_logged('became leader')"]
)
def test_the_leader_is_found_by_the_writes_of_the_load_or_in_the_log(init, leads):
    init("plain", *HTTP)
    source, count = re.subn(r"(?s)def leads.*return True", leads, Path("t.py").read_text())
    assert count == 1
    Path("t.py").write_text(source)
    assert run(*KILLS)["leader_changes"]


def test_a_wrong_request_is_shown_with_its_reply(init, monkeypatch):
    monkeypatch.setattr(trial, "ELECTION_S", 1)
    printed = init("plain", *HTTP, "--put", "PUT /{key} {value}", status=2)
    assert re.search(r"n1  PUT /k\d+ v\d+  → 400 no such path", printed)
    assert "change --put" in printed
    assert not Path("t.py").exists()


def test_a_skeleton_says_what_it_lacks_and_is_not_overwritten(init):
    init("plain")
    assert "already exists" in init("plain", *HTTP, status=254)
    assert "connect to node.address()" in run(status=2)["reason"]
