"""Runs of Jepsen and Maelstrom are judged as those tools judge them, and healthy ones are quiet."""

import json

import pytest

from gong.checker import check
from gong.checker.models.by_name import BUILT_IN_NAMES, find_model
from gong.harness.timeline.access import Access, Accesses
from tests.support.command_line import caller


@pytest.fixture
def gong(capsys):
    return caller(capsys)


def done(f, value, result=None, outcome="ok"):
    return (
        f":type :invoke, :f :{f}, :value {value}",
        f":type :{outcome}, :f :{f}, :value {result or value}",
    )


def timed_out(f, value):
    return done(f, value, f"{value}, :error :net-timeout", "info")


def save(store, workload, *operations, results=None, name="20300101T000000.000Z"):
    run = store / workload / name
    run.mkdir(parents=True)
    events = [f":process {n}, {event}" for n, pair in enumerate(operations) for event in pair]
    lines = [f"{{:time {n * 10**6}, {event}}}\n" for n, event in enumerate(events)]
    (run / "history.edn").write_text("".join(lines))
    if results:
        (run / "results.edn").write_text(results)
    return run


@pytest.mark.parametrize(
    ("model", "f", "read"), [("register", "write", "1"), ("eventual-set", "add", "[1]")]
)
@pytest.mark.parametrize("name", ["history", "plain"])
def test_each_kind_needs_a_success_if_it_has_enough_attempts(
    gong, tmp_path, *, model, f, read, name
):
    def check(timeouts):
        failures = [timed_out(f, value) for value in range(1, timeouts + 1)]
        operations = done(f, 0, "0, :error :busy", "fail"), *failures, done("read", "nil", read)
        folder = tmp_path / str(timeouts)
        named = {} if name == "history" else {"name": name}
        return gong("check", save(folder, "w", *operations, **named), "--model", model)

    reason = f"no {f} succeeded in %d attempts (most common error, as in line 3: net-timeout)"
    code, out, _ = check(9)
    assert (code, out.splitlines()[1].strip().startswith(reason % 10)) == (2, True)
    code, _, err = check(2)
    assert code == 0
    assert err.splitlines()[0].endswith(reason % 3)


def test_a_long_error_without_spaces_keeps_its_beginning(gong, tmp_path):
    failed = done("write", 1, f'1, :error "{"unavailable," * 20}"', "fail")
    run = save(tmp_path, "w", failed, done("read", "nil", "1"), timed_out("write", 1))
    _, out, _ = gong("check", run, "--model", "register")
    assert f"{'unavailable,' * 10} …)" in out


def test_a_violation_and_the_statistics_say_first_what_never_succeeded(gong, tmp_path):
    run = save(tmp_path, "g-set", timed_out("add", 1), done("read", "nil", "[2]"))
    code, out, _ = gong("check", run)
    assert code == 1
    assert "no add succeeded" in out.splitlines()[1]
    assert "no add succeeded" in gong("check", tmp_path)[1]
    assert "no add succeeded" in gong("stats", run)[2].splitlines()[0]


@pytest.mark.parametrize("earlier", [[], [done("read", "nil", "0")]])
def test_a_final_read_that_failed_is_not_called_missing(gong, tmp_path, earlier):
    final = timed_out("read", "nil, :final? true")
    code, out, _ = gong("check", save(tmp_path, "g-counter", *earlier, done("add", 1), final))
    assert code == 2
    assert "net-timeout" in out
    assert "end the test" not in out


@pytest.mark.medium
@pytest.mark.parametrize(
    ("workload", "f", "read"),
    [
        ("broadcast", "broadcast", '["1"]'),
        *(("lin-kv", "write", r) for r in ('"1"', "[1]", '""', "-1")),
    ],
)
def test_a_value_of_the_wrong_type_is_the_violation_of_a_run(gong, tmp_path, workload, f, read):
    operations = done(f, 1), done("read", "nil", read)
    assert gong("check", save(tmp_path, workload, *operations))[0] == 1
    assert gong("check", save(tmp_path, workload, *operations, name="plain"))[0] == 254


def test_a_store_is_checked_with_the_assumption_of_maelstrom(gong, tmp_path):
    cycle = (done("txn", f"[[:w {a} 1] [:r {b} 1] [:w {b} 2]]") for a, b in ((0, 1), (1, 0)))
    run = save(tmp_path, "txn-rw-register", *cycle)
    (run / "jepsen.log").write_text("{:consistency-models (:read-uncommitted)}")
    code, out, _ = gong("check", run)
    assert code == 1
    assert "read-uncommitted+wfr-keys" in out


@pytest.mark.medium
@pytest.mark.parametrize(
    ("results", "text"),
    [
        ("{:valid? true}", "valid"),
        ("{:valid? :unknown}", "unknown"),
        (
            "{:net {:valid? false}, :valid? false}",
            "not valid (net), which DIFFERS from gong's verdict",
        ),
        pytest.param(f'{{:a "{"x" * 2**20}",\n :valid? true}}', "valid", id="long"),
    ],
)
def test_the_stored_verdict_is_shown(gong, tmp_path, results, text):
    run = save(tmp_path, "lin-kv", done("write", 1), done("read", "nil", 1), results=results)
    assert f"results.edn says {text}.\n" in gong("check", run)[1]
    assert f"results.edn says {text}\n" in gong("check", tmp_path)[1]


@pytest.mark.parametrize("command", ["check", "stats"])
def test_a_routine_run_is_quiet_unless_verbose(gong, tmp_path, command):
    absent = done("read", "[0 nil]", "[0 nil], :error :key-does-not-exist", "fail")
    run = save(tmp_path, "lin-kv", absent, done("write", "[0 1]"), done("read", "[0 nil]", "[0 1]"))
    heal = (
        "{:time 9000000, :type :info, :process :nemesis, "
        ":f :stop-partition, :value :network-healed}\n"
    )
    text = (run / "history.edn").read_text().replace(":time 2000000", ":time 999000")
    (run / "history.edn").write_text(text + 2 * heal)
    code, out, err = gong(command, run, "--json")
    assert (code, err) == (0, "")
    result = json.loads(out)["histories"][0] if command == "stats" else json.loads(out)
    assert "healings ended nothing" in str(result["notes" if command == "check" else "warnings"])
    assert result.get("minor_warnings", []) == result["warnings"]
    assert " warning" not in gong("check", tmp_path)[1].splitlines()[0]
    assert "note: these healings ended nothing" in gong(command, run, "--verbose")[2]


def test_a_key_that_is_missing_after_a_write_is_undecided(gong, tmp_path):
    absent = done("read", "nil", "nil, :error :key-does-not-exist", "fail")
    run = save(tmp_path, "lin-kv", done("write", 1), done("read", "nil", 1), absent)
    code, out, _ = gong("check", run)
    assert (code, '--known-failure "not found"' in out) == (2, True)


@pytest.mark.parametrize("number", ["1", "1.5"], ids=["native reader", "Python reader"])
@pytest.mark.parametrize("is_late", [False, True])
def test_the_error_of_maelstrom_for_an_absent_key_is_a_result(gong, tmp_path, number, is_late):
    absent = done("read", "[0 nil]", '[0 nil], :error [:key-does-not-exist "no key"]', "fail")
    calls = [done("write", f"[0 {number}]"), done("read", "[0 nil]", f"[0 {number}]")]
    run = save(tmp_path, "lin-kv", *([*calls, absent] if is_late else [absent, *calls]))
    assert gong("convert", run, tmp_path / "copy.jsonl")[0] == 0
    for history in run, tmp_path / "copy.jsonl":
        code, out, err = gong("check", history)
        assert (code, "3 ok" in out, "error" in err) == (is_late, True, False)


def test_the_unset_argument_of_a_read_is_no_key(gong, tmp_path):
    run = save(tmp_path, "w", done("write", 1), done("write", 2), done("read", 0, 1), name="plain")
    code, _, err = gong("check", run)
    assert (code, err) == (1, "")


@pytest.mark.medium
@pytest.mark.parametrize("model", BUILT_IN_NAMES)
def test_each_operation_of_a_built_in_model_is_a_read_or_a_write(model):
    names = find_model(model).operations
    assert Access.UNKNOWN not in map(Accesses.of_history({}, names).of, names)


@pytest.mark.parametrize(("error", "status"), [(MemoryError, 2), (ZeroDivisionError, 255)])
def test_one_bad_run_does_not_end_the_check_of_a_store(gong, tmp_path, monkeypatch, error, status):
    def failing(history, *arguments, **options):
        if "/first/" in history.source:
            raise error
        return check(history, *arguments, **options)

    monkeypatch.setattr("gong.harness.cli.file_check.check", failing)
    for name in "first", "second":
        save(tmp_path, name, done("write", 1), done("read", "nil", 1))
    crashed = tmp_path / "third"
    crashed.mkdir()
    (crashed / "jepsen.log").write_text("INFO set-up\nWARN jepsen.core: Test crashed!\n")
    code, out, _ = gong("check", tmp_path, "--json")
    result = json.loads(out)
    assert (code, result["files"][1]["valid"]) == (status, True)
    assert result["skipped"][0]["reason"].endswith("the test crashed (jepsen.log, line 2)")


def test_a_pass_gets_its_hints_only_for_an_output_that_has_them(tmp_path, gong, monkeypatch):
    rows = (7, "write", 1, None), ("7", "read", None, 1)
    records = (
        {"process": process, "f": f, "value": value, "output": output, "call": n, "return": n}
        for n, (process, f, value, output) in enumerate(rows)
    )
    (file := tmp_path / "h.jsonl").write_text("".join(f"{json.dumps(r)}\n" for r in records))
    command = "check", file, "--model", "register"
    assert "two clients" in gong(*command, "--verbose")[2]
    assert "two clients" in gong(*command, "--json")[1]
    monkeypatch.setattr("gong.harness.cli.caveats.hints_about", None)
    assert gong(*command)[0] == 0
