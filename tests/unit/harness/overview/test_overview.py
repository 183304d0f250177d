"""`gong serve` and `gong report DIR`."""

import os
import threading  # noqa: TID251 - the server blocks
from http.client import HTTPConnection

import pytest

from gong.harness.overview.scan import scan
from gong.harness.overview.server import OverviewServer
from tests.support.command_line import caller
from tests.support.harness.many_runs import HOSTILE, write_run, write_runs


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
