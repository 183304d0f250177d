"""The page of another tool's history names its run, numbers its steps, and has a row for each client."""

import json
import re
from pathlib import Path
from random import Random

import pytest

from gong.harness.report.clients import clients_of
from tests.support.command_line import caller
from tests.support.harness.jepsen_histories import history_of, nemesis, operation, text_of


@pytest.fixture
def gong(capsys, monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    return caller(capsys)


def page_of(gong, path, text, *options):
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).write_text(text)
    page = Path(gong("report", path, *options).out.strip()).read_text()
    return page, json.loads(re.search(r'id="data">(.*?)</script>', page)[1])


@pytest.mark.parametrize("seed", range(10))
def test_a_client_of_jepsen_keeps_its_row(seed):
    random, parts = Random(seed), []
    count = random.randint(2, 6)
    processes = [*range(count)]
    for step in range(20):
        for client in random.sample(range(count), count):
            end = random.choice(["ok", "info"])
            ms = 10 * step + random.random()
            parts.append(operation(ms, "write", 1, end=end, process=processes[client]))
            processes[client] += count if end == "info" else 0
    clients = clients_of(history_of(*parts))
    assert clients == {process: process % count for process in clients}


@pytest.mark.parametrize(("end", "count", "rows"), [("info", 9, 2), ("ok", 9, 9), ("ok", 300, 2)])
def test_other_processes_share_rows_if_they_have_retired_or_are_many(end, count, rows):
    parts = (operation(3 * n, "write", 1, end=end, process=f":c{n}") for n in range(count))
    assert len({*clients_of(history_of(*parts)).values()}) == rows


@pytest.mark.parametrize(
    ("path", "title"),
    [
        ("store/etcd/20310524T083000.000Z/history.edn", "etcd/20310524T083000.000Z"),
        ("a/20310524T083000/independent/7/history.edn", "a/20310524T083000/independent/7"),
        ("monday/history.edn", "monday/history.edn"),
        ("monday/load.edn", "load.edn"),
    ],
)
def test_the_title_names_the_run(gong, path, title):
    page, _ = page_of(gong, path, text_of(operation(0, "write", 1)))
    assert f" · {title}</title>" in page


def test_steps_have_numbers_and_faults_without_times_are_drawn_in_order(gong):
    parts = [
        operation(0, "write", 1),
        nemesis(1, "pause", '{"n2" :paused}'),
        nemesis(2, "resume", '{"n2" :resumed}'),
        operation(3_000, "write", 2),
        nemesis(4, "kill", "{}"),
        nemesis(5, "kill", '{"n1" :killed}'),
        operation(6_000, "read", result=1),
    ]
    page, data = page_of(gong, "history.edn", re.sub(r":time \d+, ", "", text_of(*parts)))
    assert data["steps"] == {"0": "1", "1": "2", "2": "3"}
    bands = [(band["kind"], band["start"], band["end"]) for band in data["bands"]]
    assert (data["unit"], bands) == ("step", [("pause", 2, 4), ("kill", 10, None)])
    assert [mark["detail"] for mark in data["marks"]] == ["hit no node"]
    assert page.index("- pause on n2") < page.index("- kill on n1")


def test_a_loss_comes_before_the_zeros(gong):
    parts = operation(0, "broadcast", 1), operation(10, "read", result="[]")
    assert "1 attempted, 1 lost, 0 stable" in page_of(gong, "history.edn", text_of(*parts))[0]
