"""`gong init` writes tests that pass on a correct server, whatever its replies look like."""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

import gong
from gong.harness.cli import main
from gong.harness.first_test import trial
from gong.harness.first_test.probe import Probe
from gong.harness.virtual import supervisor
from tests.support.needed import is_missing

pytestmark = pytest.mark.process

SERVER = Path(__file__).parents[3] / "support/programs/one_writer.py"
HTTP = ("--put", "PUT /kv/{key} {value}", "--get", "GET /kv/{key}")
JSON = ("--put", 'PUT /kv/{key} {"value": "{value}"}', "--get", "GET /kv/{key}")
WORDS = ("--put", "SET {key} {value}", "--get", "GET {key}")
PROGRAM = (
    "--api",
    "command",
    "--put",
    "./kvctl {address} SET {key} {value}",
    "--get",
    "./kvctl {address} GET {key}",
)
CHANGES = (*HTTP, "--delete", "DELETE /kv/{key}", "--cas", "PUT /kv/{key}?old={old} {value}")
KILLS = ("--faults", "kill-leader", "--rate", "100", "--time-limit", "6")


@pytest.fixture
def init(tmp_path, monkeypatch, capsys, request):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(Probe, "replication_s", 0)
    monkeypatch.setattr(Probe, "candidacy_s", 0)
    if "elects" not in request.node.name:  # the other servers log no failover
        monkeypatch.setattr(trial, "may_log_roles", lambda _: False)
    shutil.copy(SERVER, tmp_path)

    def perform(style, *options, status=0):
        command = f"{sys.executable} -m one_writer --id {{id}} --listen {{address}} --style {style}"
        with pytest.raises(SystemExit) as ended:
            main(["init", "t.py", "--command", command, *options])
        printed = "".join(capsys.readouterr())
        assert ended.value.code == status, printed
        return re.sub(r"(?<=\S)\n(?=[a-z`-])", " ", printed)  # the notes are wrapped

    return perform


def run(*options, status=0):
    """Run the test from another directory than its own."""
    Path("elsewhere").mkdir(exist_ok=True)
    command = [sys.executable, "-m", "gong.harness", "run", "../t.py", "--json", *options]
    done = subprocess.run(command, cwd="elsewhere", capture_output=True, text=True, check=False)
    assert done.returncode == status, done.stdout + done.stderr
    return json.loads(done.stdout)


@pytest.mark.parametrize(
    ("style", "options"),
    [
        ("odd", HTTP),
        ("keeps-many", HTTP),
        ("keeps-one", HTTP),
        ("console", HTTP),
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
    assert "will report a stale read" not in printed
    assert "cannot tell a refusal" not in printed
    assert "\x1b" not in printed
    assert ("keeps_connections = True" in Path("t.py").read_text()) == (style == "keeps-many")
    assert sorted(path.name for path in Path().iterdir()) == ["one_writer.py", "t.py"]
    # Without a pattern for an absent key, the final reads need most keys to have been written.
    status = 2 if style == "vague" else 0
    result = run("--rate", "100", "--time-limit", "2", "--keys", "3", status=status)
    assert "404 no such key" in result["reason"] if status else result["warnings"] == []


def test_a_load_that_writes_its_key_before_any_read_gets_no_advice_about_absent_keys(init):
    init("plain", *HTTP, "--nodes", "1")
    Path("t.py").write_text(Path("t.py").read_text().replace("plain", "corrupt"))
    load = ("--keys", "1", "--clients", "1", "--seed", "2")
    result = run("--rate", "100", "--time-limit", "2", *load, status=2)
    operations = gong.load(Path("elsewhere", result["run"], "history.jsonl")).operations
    assert operations[0].f == "put"
    assert any("garbage" in str(each.error) for each in operations)
    assert "may be corrupt" in result["reason"]
    assert result["warnings"] == []


def test_a_follower_that_lacks_a_key_fails(init):
    assert "will report a stale read" in init("stale", *HTTP)
    result = run("--rate", "100", "--time-limit", "2", status=1)
    assert "which did not lead" in result["counterexample"]["explanation"]


def test_a_follower_with_its_own_words_for_an_absent_key_gets_no_silent_pass(init):
    assert "replied `404 not in this copy` for a key that exists" in init("stale-copy", *HTTP)
    result = run("--rate", "100", "--time-limit", "2", status=2)
    assert "replied '404 not in this copy'" in result["reason"]


def test_a_stale_follower_does_not_pass_a_test_that_knows_no_reply_for_an_absent_key(init):
    init("stale", *HTTP)
    test = Path("t.py")
    source = re.sub(r"(?m)^ABSENT = .*", "ABSENT = None", test.read_text())
    test.write_text(source.replace("if re.fullmatch(ABSENT", "if ABSENT and re.fullmatch(ABSENT"))
    result = run("--rate", "100", "--time-limit", "2", "--keys", "3", status=2)
    assert "404 no such key" in result["reason"]


@pytest.mark.parametrize(
    ("style", "longest"), [("plain", 16_000), ("bulk", 16_000), ("short", 100)]
)
def test_values_are_as_long_as_the_server_allows(init, style, longest):
    assert ("1,000 bytes" in init(style, *HTTP, "--nodes", "1")) == (style == "short")
    result = run("--rate", "200", "--time-limit", "6", "--seed", "1")
    operations = gong.load(Path("elsewhere", result["run"], "history.jsonl")).operations
    assert max(len(each.value) for each in operations if each.f == "put") == longest


def test_a_server_that_applies_long_values_late_still_gets_them(init):
    init("lagging", *HTTP, "--nodes", "1")
    assert "value_bytes_max" not in Path("t.py").read_text()


def test_the_roles_of_a_server_that_elects_are_learned_from_its_log(init, monkeypatch):
    monkeypatch.setattr(Probe, "candidacy_s", 2)
    assert "first commit" not in init("elects", *HTTP)
    assert 'r"is now leader|is now follower"' in Path("t.py").read_text()
    assert run("--faults", "pause-leader", "--rate", "30", "--time-limit", "8")["leader_changes"]


@pytest.mark.parametrize("style", ["elects-in-turns", "elects-slowly"])
def test_a_server_that_elects_late_or_repeatedly_shows_its_roles_too(init, monkeypatch, style):
    monkeypatch.setattr(Probe, "candidacy_s", 3)
    init(style, *HTTP)
    assert 'r"is now leader|is now follower"' in Path("t.py").read_text()


def test_a_server_that_elects_may_log_only_its_wins(init, monkeypatch):
    monkeypatch.setattr(Probe, "candidacy_s", 2)
    init("elects-tersely", *HTTP)
    assert 'won = r"is now leader"' in Path("t.py").read_text()
    result = run("--faults", "pause-leader", "--rate", "30", "--time-limit", "8")
    assert result["leader_changes"]


def test_a_reply_that_a_deposed_leader_gives_is_a_refusal(init, monkeypatch):
    monkeypatch.setattr(Probe, "candidacy_s", 2)
    assert "cannot tell a refusal" not in init("elects-reader", *HTTP)
    assert 'REFUSED = r"404 ask another node"' in Path("t.py").read_text()


def test_the_only_node_that_serves_reads_leads(init):
    init("forwards-writes", *HTTP)
    assert 'REFUSED = r"503 not the leader"' in Path("t.py").read_text()
    assert run(*KILLS)["leader_changes"]


def test_a_refusal_that_looks_like_a_success_must_be_declared(init):
    assert "pass --written '200 OK'" in init("mute", *HTTP, status=2)
    assert not Path("t.py").exists()
    init("mute", *HTTP, "--written", "200 OK")
    run("--rate", "100", "--time-limit", "2", status=1)


def test_a_test_says_that_no_refusal_was_seen(init):
    assert "could provoke no refusal" in init("plain", *HTTP, "--nodes", "1")


@pytest.mark.parametrize("style", ["plain", "strict"])
def test_deletes_and_cas_also_meet_absent_keys(init, style):
    init(style, *CHANGES)
    source = Path("t.py").read_text()
    assert 'DELETED = r"200 done|404 no such key"' in source
    assert ("cas_creates_keys = False" in source) == (style != "plain")
    result = run("--rate", "150", "--time-limit", "4", "--seed", "1")
    operations = gong.load(Path("elsewhere", result["run"], "history.jsonl")).operations
    done = [each for each in operations if each.outcome is gong.Outcome.OK]
    assert {each.f for each in done} == {"get", "put", "delete", "cas"}
    assert style != "plain" or any(each.f == "cas" and each.value[0] is None for each in done)


def test_a_refusal_of_a_cas_is_not_taken_for_a_mismatch(init):
    assert "told apart from an error" in init("vague-cas", *CHANGES, status=2)


def test_a_server_that_hangs_at_the_delete_of_an_absent_key_gets_a_test(init):
    printed = init("fragile", *CHANGES, "--nodes", "1")
    assert "n1 stopped replying after a --delete of an absent key" in printed
    assert "def delete" in Path("t.py").read_text()


def test_a_wrong_delete_is_shown_with_its_reply(init):
    printed = init("plain", *HTTP, "--nodes", "1", "--delete", "DELETE /{key}", status=2)
    assert re.search(r"(?s)→ 400 no such path.*No --delete", printed)


def test_a_pattern_for_the_leader_must_find_the_writer(init):
    assert "'' at n1" in init("plain", *HTTP, "--leader", "is (leader|follower)", status=2)
    assert "--leader" in init("plain", *HTTP, "--leader", "(", status=254)
    assert "first commit" not in init("plain", *HTTP, "--leader", "became (leader|follower)")
    assert run(*KILLS)["leader_changes"]


def test_a_term_from_the_log_fails_a_run_once_it_is_confirmed(init):
    init("one-term", *HTTP, "--leader", "became (leader|follower)")
    kills = (*KILLS[:-1], "9", "--rate", "30")
    assert "each claimed to lead in term 1" in run(*kills, status=2)["reason"]
    Path("t.py").write_text(Path("t.py").read_text().replace(", is_guess=True", ""))
    assert "each claimed to lead in term 1" in run(*kills, status=1)["reason"]


def test_separate_nodes_get_a_test_only_once_they_are_joined(init):
    assert "Pass --join" in init("alone", *HTTP, status=2)
    assert not Path("t.py").exists()
    init("alone", *HTTP, "--join", "POST /join/{address}")
    assert run("--rate", "100", "--time-limit", "2")["ok"]


def test_a_node_that_cannot_join_is_shown_with_the_reply(init, monkeypatch):
    monkeypatch.setattr(trial, "ELECTION_S", 1)
    printed = init("alone", *HTTP, "--join", "PUT /add {id}", status=2)
    assert "n2 could not join: PUT /add 2 → 400 no such path" in printed


def test_a_cluster_is_set_up_once_and_asked_for_its_leader(init):
    asking = ("--leader-request", "GET /status", "--leader-path", "nodes.0.leader")
    printed = init("with-table", *HTTP, "--setup", "PUT /table", *asking, "--start-timeout", "1m")
    assert "first commit" not in printed
    assert "start_timeout_s = 60" in Path("t.py").read_text()
    assert run(*KILLS)["leader_changes"]


def test_an_election_during_the_trial_is_not_blamed_on_the_options(init):
    asking = ("--leader-request", "GET /status", "--leader-path", "nodes.0.leader")
    printed = init("resigns", *HTTP, *asking)
    assert "--faults kill-leader" in printed
    assert "--faults all" in printed


def test_a_wrong_setup_or_path_is_shown_with_its_reply(init, monkeypatch):
    monkeypatch.setattr(trial, "ELECTION_S", 1)
    printed = init("plain", *HTTP, "--nodes", "1", "--setup", "PUT /index", status=2)
    assert "--setup: PUT /index → 400 no such path" in printed
    asking = ("--leader-request", "GET /status", "--leader-path", "leader")
    printed = init("plain", *HTTP, "--nodes", "1", *asking, status=2)
    assert re.search(r'(?s)→ 200 {"nodes".*These lead: none', printed)


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can run a server as another user")
def test_a_server_runs_as_another_user_in_a_search_and_keeps_its_data_private(init):
    if not shutil.which("redis-server"):
        is_missing("redis-server")
    check = '[ "$(id -un) $(stat -c %a .)" = "nobody 700" ] && cd {data} && exec "$@"'
    check += '; echo "cannot be run as $(id -un)"; exit 1'
    start = ("--command", "sh check.sh redis-server --port {port}", "--file", f"check.sh={check}")
    options = (*WORDS, "--api", "resp", "--nodes", "1", *start)
    assert "pass --user nobody" in init("", *options, status=2)
    Path().chmod(0o700)
    assert "gong search t.py --out /var/tmp/runs" in init("", *options, "--user", "nobody")
    load = ("--faults", "none", "--clients", "2", "--rate", "50", "--time-limit", "2")
    assert "nobody cannot enter" in run(*load, status=2)["reason"]
    with TemporaryDirectory() as out:
        Path(out).chmod(0o755)
        search = ("search", "t.py", "--rounds", "1", "--jobs", "1", "--no-virtual-time")
        subprocess.run(
            [sys.executable, "-m", "gong.harness", *search, *load, "--out", out], check=True
        )


def test_a_file_can_hold_the_only_port(init):
    command = f"{sys.executable} -m one_writer @conf/options"
    init("plain", *HTTP, "--command", command, "--file", "conf/options=--listen={address}")
    assert run("--rate", "100", "--time-limit", "2")["ok"]


def save_client(*, when_down):
    Path("kvctl").write_text(f"""#!/bin/bash
        exec 2> /dev/null 3<> "/dev/tcp/${{1/://}}" || {{ {when_down}; }}
        echo "${{@:2}}" >&3
        head -n 1 <&3
    """)
    Path("kvctl").chmod(0o755)


@pytest.mark.parametrize("time", [(), ("--virtual-time",)])
def test_the_projects_own_client_works_in_both_times(init, time):
    if time and (why := supervisor.why_not()):
        pytest.skip(why)
    save_client(when_down="exit 7")
    assert "cannot be told apart" not in init("lines", *PROGRAM)
    # At this rate, a kill needs a few seconds to gather its requests.
    result = run("--faults", "kill-leader", "--rate", "40", "--time-limit", "12", *time)
    assert result["leader_changes"]


def test_a_follower_is_not_stuck_because_the_program_reports_its_refusal_slowly(init):
    save_client(when_down="exit 7")
    init("lines", *PROGRAM)
    slow = 'read -r reply <&3; [ "$reply" != FOLLOWER ] || sleep 1.1; echo "$reply"'
    Path("kvctl").write_text(Path("kvctl").read_text().replace("head -n 1 <&3", slow))
    assert run("--rate", "20", "--time-limit", "3", "--keys", "2")["ok"]


def test_a_program_must_not_report_a_dead_server_as_a_result(init):
    save_client(when_down="echo ${4:-NONE}; exit")
    assert "got the reply of a success" in init("lines", *PROGRAM, status=2)
    save_client(when_down="echo NONE; exit")
    assert "cannot be told apart" in init("lines", *PROGRAM)
    assert "ABSENT = None" in Path("t.py").read_text()


@pytest.mark.parametrize(("style", "status"), [("plain", 0), ("corrupt", 2)])
def test_a_reply_that_may_be_a_corrupt_value_prevents_a_pass(init, style, status):
    init("plain", *HTTP, "--nodes", "1")
    Path("t.py").write_text(Path("t.py").read_text().replace("plain", style))
    reason = run("--rate", "100", "--time-limit", "2", status=status)["reason"]
    assert ("replied '200 garbage'" in str(reason)) == (style == "corrupt")


def test_an_empty_body_without_a_length_does_not_prove_that_a_key_is_absent(init):
    assert "cannot be told apart" in init("unsized", *HTTP)


@pytest.mark.parametrize("style", ["candidate", "candidate-reads"])
def test_a_refusal_that_only_a_candidate_gives_is_not_taken_for_an_absent_key(
    init, monkeypatch, style
):
    monkeypatch.setattr(Probe, "candidacy_s", 2)
    assert "cannot be told apart" in init(style, *HTTP)


@pytest.mark.parametrize(
    ("style", "advice"),
    [
        ("late", "answered, 0 with the value"),
        ("once", "sent, 0 without an error"),
        ("hangs", "sent, 0 answered"),
        ("crashes", "exited unexpectedly"),
    ],
)
def test_the_message_says_how_later_writes_were_not_read_back(init, style, advice):
    assert advice in init(style, *HTTP, status=2)


@pytest.mark.parametrize("style", ["inserts", "wedges"])
def test_a_server_that_stops_serving_is_told_from_a_write_that_cannot_replace(init, style):
    printed = init(style, *HTTP, "--nodes", "1", status=2)
    assert "→ 503 no quorum" in printed
    assert ("--put must" in printed) == (style == "inserts")
    assert ("the server hangs" in printed) == (style == "wedges")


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
    assert "only after its first commit" in init("plain", *HTTP)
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
