"""`gong stats`, and the columns for pandas and Polars."""

import json
import re
from html import unescape
from pathlib import Path

import pytest

from gong import fault_columns, load, operation_columns
from gong.harness.suite.definition import SuiteFile, define
from gong.harness.suite.store import open_suite
from gong.harness.timeline.figures import Figures
from gong.harness.timeline.timeline import Timeline
from gong.history import Recorder
from tests.support.command_line import caller
from tests.support.harness.generated_runs import generate
from tests.support.harness.many_runs import HOSTILE
from tests.support.harness.scripted_run import ScriptedRun


@pytest.fixture
def gong(capsys, monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COLUMNS", "80")
    return caller(capsys)


def stored(path, *, outage_s=1, gets=1, outcome="passed", **options):
    """Write a run in which a kill stops the writes for `outage_s`, while the reads go on."""
    Path(path).mkdir(parents=True)
    with ScriptedRun(Path(path)) as run:
        for step in range(10 * outage_s + 10):
            if step == 5:
                run.mark("kill", node="n1")
            if 5 <= step < 5 + 10 * outage_s:
                run.recorder.fail(run.recorder.invoke(0, "put", 2, key="x"), "down", node="n1")
            else:
                run.put(1, node="n2")
            for _ in range(gets):
                run.get(1, node="n2")
            run.now += (98 - 2 * gets) * 10**6
        run.mark("load-ends")
        run.get(1)
    options = {"system": "etcd", "clients": 1, "seed": 1, **options}
    Path(path, "run.json").write_text(json.dumps({"options": options}))
    Path(path, "result.json").write_text(json.dumps({"outcome": outcome}))
    return path


def stats(gong, *arguments):
    result = gong("stats", *arguments, "--json")
    assert result.code == 0, result.err
    return json.loads(result.out)


def rows(text):
    return [line.split() for line in text.splitlines()]


def test_the_terminal_the_json_and_the_page_show_an_outage_of_writes(gong):
    (found,) = stats(gong, stored("run", outage_s=10))["histories"]
    assert found["longest_unavailable_s"] == {"reads": 0, "writes": 10.001, "any": 0}
    assert [fault["recovery_s"] for fault in found["faults"]] == [{"reads": 0, "writes": 10.002}]
    assert [(row["node"], row["ok"], row["fail"]) for row in found["by_node"]] == [
        ("n1", 0, 100),
        ("n2", 120, 0),
    ]
    text = gong("stats", "run", "--html", "page.html").out
    assert "220 operations in 11 s (not counting 1 after the load), 1 fault" in text
    page = re.sub(r"<t[dh][^>]*>|</?tr>", " ", Path("page.html").read_text())
    for row in ("writes 1 10.0 10.0", "kill n1 0.5 - 0 10.0 -", "get 110 0 0 10 1 1 1 1"):
        assert row.split() in rows(text)
        assert row.split() in rows(page)


@pytest.mark.parametrize("seed", [2, 5, 11])
def test_the_json_has_the_figures_of_the_history(gong, tmp_path, seed):
    generate(tmp_path / "h.jsonl", seed)
    figures = Figures(Timeline(load("h.jsonl")))
    (found,) = stats(gong, "h.jsonl")["histories"]
    assert found["throughput"] == pytest.approx(figures.overall.throughput, abs=0.001)
    assert found["latency_ms"]["p90"] == pytest.approx(figures.overall.latency.p90)
    for shard, kinds in figures.by_shard.items():
        for kind, each in kinds.items():
            total_s = found["shards"][shard]["unavailable_s"][kind]
            recoveries = [fault["shards"][shard][kind] for fault in found["faults"]]
            assert total_s == pytest.approx(each.outages.total_s, abs=0.001)
            assert recoveries == pytest.approx([r.seconds for r in each.recoveries], abs=0.001)
    assert len(found["shards"]) == 2


def test_seeds_are_grouped_and_builds_are_not(gong):
    for seed in (1, 2, 3):
        stored(f"old/{seed}", seed=seed, outage_s=seed)
    stored("new/1", seed=4)
    Path("old/latest").symlink_to("3")
    found = stats(gong, *sorted(Path("old").iterdir()), "new")
    assert len(found["histories"]) == 5
    old, new = found["groups"]
    assert [(g["name"], g["histories"]) for g in (old, new)] == [("old", [0, 1, 2]), ("new", [4])]
    assert old["recovery_of_writes_s"] == {"median": 2.002, "min": 1.002, "max": 3.002}
    text = gong("stats", "old", "new").out
    assert ["old", "kill", "no", "outage", "3", "of", "3:", "2.00", "(1.00-3.00)"] in rows(text)
    names = [group["name"] for group in stats(gong, "old", "--each")["groups"]]
    assert sorted(names) == ["seed 1", "seed 2", "seed 3"]


def test_the_cells_of_a_suite_are_named_by_what_differs(gong):
    definition = define(SuiteFile(), {"protocol": ["mdl", "epaxos"]})
    with open_suite(Path("runs"), definition, resumes=False) as suite:
        for cell in range(2):
            for seed in range(2):
                stored(suite.runs_of(cell) / str(seed), seed=seed, keys=seed + 1)
    found = stats(gong, "runs")
    assert [(g["name"], len(g["histories"])) for g in found["groups"]] == [
        ("mdl", 2),
        ("epaxos", 2),
    ]


@pytest.mark.medium
@pytest.mark.parametrize(
    ("other", "caveat"),
    [
        ({"system": "redis"}, None),
        ({"clients": 5}, "The loads differ: --clients is 1 in clients=1; 5 in clients=5."),
        ({"gets": 4}, "The loads differ: the share of "),
        ({"virtual_time": True}, "The times are virtual in b."),
        ({"outcome": "failed"}, "Some runs failed: 1 of b."),
    ],
)
def test_gong_says_what_makes_a_comparison_unfair(gong, other, caveat):
    runs = stored("a"), stored("b", **other)
    caveats = stats(gong, *runs)["caveats"]
    assert [each.startswith(caveat) for each in caveats] == ([True] if caveat else [])
    text = " ".join(gong("stats", *runs, "--html", "page.html").out.split())
    assert all(each in text and each in unescape(Path("page.html").read_text()) for each in caveats)


def test_sessions_are_another_load(gong):
    for name, sessions in (("one", [{}]), ("many", [{"session": 1, "seq": n} for n in range(3)])):
        with Recorder(f"{name}.jsonl") as recorder:
            for call in [recorder.invoke(0, "get", **each) for each in sessions]:
                recorder.ok(call, None)
    (caveat,) = stats(gong, "one.jsonl", "many.jsonl")["caveats"]
    assert "many.jsonl use sessions" in caveat
    assert "1 in one.jsonl, 3 in many.jsonl" in caveat


@pytest.mark.parametrize(
    ("lines", "warning"),
    [
        ('{"history": 1}\n', "has no operations"),
        ('{"process": 0, "f": "peep", "call_ns": 1, "return_ns": null}', "as writes: peep;"),
    ],
)
def test_a_history_that_shows_little_gets_a_note(gong, lines, warning):
    Path("h").write_text(lines + "\n")
    for others in ((), (stored("run"),)):
        result = gong("stats", "h", *others, "--html", "page.html")
        assert (result.code, warning in result.err) == (0, True), result.err
        assert warning in Path("page.html").read_text()
    (found,) = stats(gong, "h")["histories"]
    assert (found["latency_ms"], found["longest_unavailable_s"]["reads"]) == (None, None)


def test_bad_input_is_named_and_nothing_is_overwritten(gong):
    stored("run")
    Path("empty").mkdir()
    assert "is a directory without history.jsonl" in gong("stats", "empty").err
    assert "would overwrite" in gong("stats", "run", "--html", "run/history.jsonl").err
    Path("run/run.json").write_text('{"options": {"time_limit_s": "long"}}')
    result = gong("stats", "run")
    assert (result.code, "run.json" in result.err) == (254, True)


def test_names_stay_text_and_tables_fit_the_terminal(gong):
    name = f"{HOSTILE}\x1b[2J"
    with Recorder("h.jsonl", header={"seed": name}) as recorder:
        recorder.mark(name, {"starts": 1}, node=name)
        for shard in range(20):
            recorder.ok(recorder.invoke(0, name, key=shard), 1, node=name, stamp=(shard, 1))
    for others in ((), (stored(f"{HOSTILE}\x1b"),)):
        result = gong("stats", "h.jsonl", *others, "--html", "page.html")
        assert "\x1b" not in result.out + result.err
        assert max(map(len, result.out.splitlines())) <= 80
        assert "<img" not in Path("page.html").read_text()


def test_the_columns_have_the_operations_and_the_faults(gong):
    operations = operation_columns(stored("run"))
    assert {name: column[10] for name, column in operations.items()} == {
        "index": 10, "process": 0, "f": "put", "key": "x", "value": "2", "output": None,
        "outcome": "fail", "error": "down", "access": "write", "node": "n1", "shard": None,
        "call_s": 0.501, "return_s": 0.502, "latency_ms": 1, "in_load": True,
    }  # fmt: skip
    assert operations["in_load"] == [True] * 40 + [False]
    assert fault_columns(load("run")) == {
        "fault": ["kill"], "nodes": ["n1"], "start_s": [0.5], "end_s": [None],
        "recovery_of_reads_s": [0], "recovery_of_writes_s": [1.002],
    }  # fmt: skip


@pytest.mark.parametrize("keys", [(1, "1"), (1, 2**70), (1, 1.5), ([1], [1, "a"]), (b"a", {1})])
def test_each_column_has_one_type_that_arrow_can_hold(tmp_path, keys):
    with Recorder(tmp_path / "h.cbor") as recorder:
        for process, key in zip((0, "other"), keys, strict=True):
            recorder.ok(recorder.invoke(process, "put", key, key=key), key)
    columns = operation_columns(tmp_path / "h.cbor")
    for name in ("process", "key", "value"):
        assert ({*map(type, columns[name])}, len({*columns[name]})) == ({str}, 2)


def test_an_outage_that_overlaps_no_fault_is_mentioned(gong, tmp_path):
    with ScriptedRun(tmp_path) as run:
        run.put(1)
        run.mark("kill", node="n1")
        for seconds in 1, 2:
            run.recorder.fail(run.recorder.invoke(0, "put", 2, key="x"), "down")
            run.wait(seconds)
            run.put(1)
            run.mark("restart", node="n1")
            run.wait(3)
            run.put(1)
    text = " ".join(gong("stats", str(run.history)).out.split())
    assert (
        "gong found no fault for 1 outage of writes; it began at 4.0 s and lasted 2.00 s." in text
    )


def test_a_kill_names_the_replicas_of_all_shards_in_its_process(gong):
    header = {"model": "kv", "system": "gong", "replicas": 3, "shards": 2}
    with Recorder(Path("history.jsonl"), header=header) as recorder:
        recorder.ok(recorder.invoke(0, "put", "a", key="x"), "a")
        for number, replica in enumerate([1, 5]):
            recorder.annotate("nemesis", "kill", {"replica": replica, "starts": number})
    (history,) = stats(gong, "history.jsonl")["histories"]
    assert [fault["nodes"] for fault in history["faults"]] == [
        ["replica 1", "replica 4"],
        ["replica 5", "replica 2"],
    ]


@pytest.mark.parametrize("name", ["a-name-of-twenty-four-ch", "long-" * 20 + "name"])
def test_the_plots_show_whole_names(gong, name):
    gong("stats", stored(name), stored("other"), "--each", "--html", "stats.html")
    plot = re.search("<svg.*?</svg>", Path("stats.html").read_text(), re.DOTALL)[0]
    assert "".join(re.findall(r'class="name"[^>]*>([^<]*)', plot)) == name + "other"


def test_a_lack_of_times_is_a_note(gong):
    Path("h").write_text("{:type :invoke, :process 0, :f :read}\n{:type :ok, :process 0, :f :read}")
    for others in ((), (stored("run"),)):
        result = gong("stats", "h", *others, "--html", "page.html")
        assert result.code == 0
        assert "note: the history has no times" in result.err
