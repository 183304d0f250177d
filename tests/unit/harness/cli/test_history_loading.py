"""Every command, and `gong.load`, reads a history and its header in the same way."""

import gzip
import json
import re
from itertools import product

import pytest

from gong import HistoryError, load
from tests.support.command_line import caller

READS_SEVEN = [
    {"time": 1, "type": "invoke", "process": 1, "f": "read"},
    {"time": 2, "type": "ok", "process": 1, "f": "read", "value": 7},
]
STALE_READ = [
    {"time": 1, "type": "invoke", "process": 1, "f": "write", "value": 1},
    {"time": 2, "type": "ok", "process": 1, "f": "write", "value": 1},
    {"time": 3, "type": "invoke", "process": 2, "f": "read"},
    {"time": 4, "type": "ok", "process": 2, "f": "read", "value": None},
]
NO_RESULT = "--known-failure", "no result"
EDN = (
    "{:type :invoke, :f :write, :value 1, :process 0, :time 1}\n"
    "{:type :ok, :f :write, :value 1, :process 0, :time 2}\n"
)


@pytest.fixture
def gong(capsys):
    return caller(capsys)


def saved(path, header, events):
    lines = [{"history": 1, **header}, *({"index": n, **e} for n, e in enumerate(events))]
    path.write_text("".join(json.dumps(line) + "\n" for line in lines))
    return path


def verdict(page):
    return re.search(r'id="verdict">([^<]*)<', page.read_text())[1]


@pytest.mark.slow
@pytest.mark.parametrize("events", [READS_SEVEN, STALE_READ])
def test_the_report_has_the_verdict_of_the_check(gong, tmp_path, events):
    headers = [{}, {"initial": 7}, {"consistency": "sequential"}]
    options = [(), ("--model", "register"), ("--initial", "7"), ("--consistency", "sequential")]
    seen = set()
    for header, given in product(headers, options):
        file = saved(tmp_path / "h.jsonl", {"model": "register", **header}, events)
        checked = gong("check", file, *given, "--html", tmp_path / "check.html")
        reported = gong("report", file, *given)
        assert (reported.code, reported.err) == (0, checked.err)
        assert verdict(tmp_path / "h.html") == verdict(tmp_path / "check.html"), (header, given)
        seen.add(checked.code)
    assert seen == {0, 1}


@pytest.mark.parametrize(
    ("header", "options", "warning"),
    [
        ({"consistency": "sequential"}, (), "discards the header's guarantee 'sequential'"),
        ({"system": "gong", "protocol": "mdl"}, (), "discards the header's guarantee 'mdl'"),
        ({"consistency": "serializable"}, (), "discards the header's guarantee 'serializable'"),
        ({"model": "counter", "initial": 7}, (), "discards the header's initial state 7"),
        ({"consistency": "sequential"}, ("--consistency", "linearizable"), None),
        ({"consistency": "linearizable"}, (), None),
        ({"system": "gong", "protocol": "multipaxos"}, (), None),
        ({"initial": 7}, (), None),
    ],
)
def test_gong_says_what_a_named_model_discards(gong, tmp_path, header, options, warning):
    file = saved(tmp_path / "h.jsonl", {"model": "register", **header}, STALE_READ[:2])
    result = gong("check", file, "--model", "register", *options, "--json", *NO_RESULT)
    said = [each for each in json.loads(result.out)["notes"] if "discards" in each]
    assert [warning in each and each in result.err for each in said] == ([True] if warning else [])


def test_a_header_may_name_several_guarantees_as_that_of_a_run_does(gong, tmp_path):
    header = {"model": "register", "consistency": "sequential,linearizable"}
    result = gong("check", saved(tmp_path / "h.jsonl", header, STALE_READ), "--json")
    assert json.loads(result.out)["guarantees"] == {"sequential": True, "linearizable": False}


@pytest.mark.parametrize("name", ["history.edn", "history.edn.gz"])
def test_a_directory_of_jepsen_is_read_everywhere(gong, tmp_path, name):
    data = EDN.encode()
    (tmp_path / name).write_bytes(gzip.compress(data) if name.endswith(".gz") else data)
    assert len(load(tmp_path).operations) == 1
    assert gong("check", tmp_path, "--model", "register", *NO_RESULT).code == 0
    result = gong("report", tmp_path, "--model", "register")
    assert verdict(tmp_path / result.out.strip()) == "Undecided"


def test_load_names_the_files_that_a_directory_lacks(tmp_path):
    with pytest.raises(HistoryError, match=r"is a directory without history\.jsonl"):
        load(tmp_path)


def test_the_report_does_not_overwrite_its_history(gong, tmp_path):
    file = saved(tmp_path / "h.html", {"model": "register"}, STALE_READ)
    assert gong("report", file).out.endswith("h.gong.html\n")
    assert len(load(file).operations) == 2


def test_the_table_of_a_counterexample_tells_nanoseconds_apart(gong, tmp_path):
    gong("report", saved(tmp_path / "h.jsonl", {"model": "register"}, STALE_READ))
    page = (tmp_path / "h.html").read_text()
    assert all(f">0.00000000{time} s<" in page for time in range(4))
