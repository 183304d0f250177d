"""`gong serve` and `gong report DIR`."""

import os
import threading  # noqa: TID251 - the server blocks
from http.client import HTTPConnection

import pytest

from gong.harness.overview.page import write_overview
from gong.harness.overview.scan import scan
from gong.harness.overview.server import OverviewServer
from gong.harness.report import run as run_report
from tests.support.command_line import caller
from tests.support.harness.many_runs import HOSTILE, write_run, write_runs
from tests.support.harness.scripted_run import ScriptedRun


@pytest.fixture
def root(tmp_path):
    return write_runs(tmp_path / "runs")


@pytest.fixture
def request_(root):
    def request(path, method="GET", **headers):
        connection = HTTPConnection(*server.server_address)
        try:
            connection.request(method, path, headers=headers)
            response = connection.getresponse()
            return response.status, response.headers, response.read().decode()
        finally:
            connection.close()

    with OverviewServer(root, 0) as server:
        assert server.server_address[0] == "127.0.0.1"
        serving = threading.Thread(target=server.serve_forever, args=[0.01])
        serving.start()
        yield request
        server.shutdown()
        serving.join()


def test_a_damaged_run_is_a_row_with_its_error(root):
    (root / "suite-damaged").mkdir()
    (root / "suite-damaged" / "suite.json").write_text("[]")
    rows = {run.path: (run.outcome, run.details) for run in scan(root).runs}
    assert len(rows) == 17
    assert rows["torn"] == (
        "damaged",
        "result.json: Input data was truncated; expected a run directory as gong writes it",
    )
    assert rows["kv-20260101T000000Z-5"] == ("damaged", "run.json is missing")
    assert rows["suite-damaged"] == (
        "damaged",
        "suite.json: Expected `object`, got `array`; expected the state of a suite",
    )
    assert rows["unfinished"][0] == "unfinished"


@pytest.mark.parametrize(
    ("result", "outcome"),
    [
        ('{"verdict": "linearizable"}', "passed"),
        ('{"verdict": "linearizable", "reason": "n1 exited"}', "failed"),
        ('{"verdict": "undecided", "reason": "stuck: n1"}', "failed"),
        ('{"verdict": "undecided", "reason": "too quiet"}', "undecided"),
        ('{"verdict": "not-linearizable"}', "failed"),
    ],
)
def test_a_run_from_before_outcomes_were_stored_has_one(tmp_path, result, outcome):
    write_run(tmp_path / "run")
    (tmp_path / "run" / "result.json").write_text(result)
    assert scan(tmp_path).runs[0].outcome == outcome


def test_the_server_and_the_static_page_are_the_same_and_escape_text(root, request_, capsys):
    status, _, page = request_("/")
    assert (status, HOSTILE in page, "&lt;img" in page) == (200, False, True)
    assert 'href="./%3Cb%3E%22%23%3F/logs/n1.log"' in page
    assert caller(capsys)("report", root).out.strip() == str(root / "index.html")
    assert (root / "index.html").read_text() == page
    (root / "index.html").write_text("the user's own")
    assert caller(capsys)("report", root).code == 254


def test_a_log_is_plain_text_and_a_report_is_sandboxed(request_):
    status, headers, text = request_("/%3Cb%3E%22%23%3F/logs/n1.log")
    assert (status, text, headers.get_content_type()) == (200, HOSTILE, "text/plain")
    assert headers["X-Content-Type-Options"] == "nosniff"
    _, headers, _ = request_("/torn/report.html")
    assert headers.get_content_type() == "text/html"
    assert "sandbox" in headers["Content-Security-Policy"]


@pytest.mark.medium
def test_the_server_builds_the_report_of_an_unfinished_run_from_its_own_files(root, request_):
    status, headers, page = request_("/unfinished/report.html")
    assert (status, "sandbox" in headers["Content-Security-Policy"]) == (200, True)
    assert "Unfinished" in page
    assert not (root / "unfinished" / "report.html").exists()
    (root.parent / "private").touch()
    (root / "unfinished" / "logs" / "n4.log").symlink_to(root.parent / "private")
    assert request_("/unfinished/report.html")[0] == 404


def test_an_unfinished_run_with_a_damaged_history_says_why_it_has_no_report(root, request_):
    (root / "unfinished" / "history.jsonl").write_text("no history\n")
    assert "it has no report" in write_overview(root).read_text()
    status, _, page = request_("/unfinished/report.html")
    assert (status, "history.jsonl" in page) == (404, True)


@pytest.mark.medium
def test_a_run_that_ends_while_its_report_is_built_gets_its_verdict(tmp_path, monkeypatch):
    write_run(run := tmp_path / "run")
    for name in ("report.html", "history.jsonl"):
        (run / name).unlink()
    result, render = (run / "result.json").rename(tmp_path / "result"), run_report.render

    def render_and_end(*arguments):
        if result.exists():
            result.rename(run / "result.json")
            with ScriptedRun(run) as script:
                script.put(1)
        return render(*arguments)

    monkeypatch.setattr(run_report, "render", render_and_end)
    write_overview(tmp_path)
    assert "Unfinished" not in (run / "report.html").read_text()


def test_only_files_of_runs_in_the_directory_are_served(root, request_):
    write_run(root.parent / "outside")
    (root / "torn" / "link").symlink_to(root.parent / "outside" / "run.json")
    (root / "linked").symlink_to(root.parent / "outside")
    (root / "notes.txt").touch()
    os.mkfifo(root / "torn" / "pipe")
    paths = ["/../outside/run.json", "/%2e%2e/outside/run.json", f"/{root.parent}/outside/run.json"]
    paths += ["/torn/link", "/linked/run.json", "/notes.txt", "/torn/pipe", "/torn", "/%00"]
    assert {path: request_(path)[0] for path in paths} == dict.fromkeys(paths, 404)
    assert "linked" not in request_("/")[2]


def test_other_hosts_and_methods_are_refused(request_):
    assert request_("/", Host="localhost:9000")[0] == 200
    for host in ("example.com", "localhost.example.com", "127.0.0.1.example.com:80"):
        assert request_("/", Host=host)[0] == 403
    for method in ("POST", "PUT", "DELETE"):
        assert request_("/torn/run.json", method)[0] == 501
