"""`gong check` and `gong report` without `--model`, on a file and on a store."""

import json
import re
import shlex
from pathlib import Path
from random import Random

import pytest

from gong.checker import Undecided
from gong.harness.cli import review
from tests.support.command_line import caller
from tests.support.harness.jepsen_histories import nemesis, operation, text_of

RUN = "store/test/20310524T083000.000Z"
KNOSSOS = "{:linear {:valid? true, :configs (), :final-paths ()}, :valid? true}"
COUNTER = ("add", 1), ("add", 2), ("read", "nil", 1), ("read", "nil", 3)
STALE = ("write", 1), ("write", 2), ("read", "nil", 1)
FROM_ZERO = ("read", "nil", 0), ("write", 3), ("write", 0), ("read", "nil", 0)
STALE_LIST = ("txn", "[[:append 1 1]]"), ("txn", "[[:r 1 nil]]", "[[:r 1 []]]")
SEEN_LIST = ("txn", "[[:r 1 nil]]", "[[:r 1 [1]]]")


@pytest.fixture
def gong(capsys, monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    return caller(capsys)


def saved(steps, run=RUN, *, log=None, results=None):
    """Store a run whose operations follow each other. Each is a name, an argument and a result."""
    parts = [
        operation(10 * n, f, value, result=(*result, None)[0], process=n % 3)
        for n, (f, value, *result) in enumerate(steps)
    ]
    Path(run).mkdir(parents=True, exist_ok=True)
    for name, text in (
        ("history.edn", text_of(*parts)),
        ("jepsen.log", log),
        ("results.edn", results),
    ):
        if text is not None:
            Path(run, name).write_text(text)
    return run


def checked(gong, *arguments):
    result = gong("check", "--json", *arguments)
    return result.code, json.loads(result.out)


@pytest.mark.medium
@pytest.mark.parametrize(
    ("model", "steps"),
    [
        ("register", [("read", "nil", "nil")] * 2 + [("write", 1)]),
        ("cas-register", [("write", "[7 1]"), ("cas", "[7 [1 2]]"), ("read", "[7 nil]", "[7 2]")]),
        ("kv", [("append", '"a"'), ("get", "nil", '"a"')]),
        ("append-list", [("append", '"a"'), ("read", "nil", '["a"]')]),
        ("set", [("add", 1), ("remove", 1), ("read", "nil", "[]")]),
        ("eventual-set", [("broadcast", 1), ("read", "nil", "[1]")]),
        ("at-least-once-queue", [("enqueue", 1), ("drain", "nil", "[1]")]),
        ("stack", [("push", 1), ("pop", "nil", 1)]),
        ("mutex", [("acquire", "nil"), ("acquire", "nil", "false")]),
        ("versioned-kv", [("set", 7, 1), ("get", "nil", "[7 1]")]),
        ("unique-ids", [("generate", "nil", 1), ("generate", "nil", 2)]),
        ("echo", [("echo", 1)]),
        ("bank", [("transfer", "{:from 0, :to 1, :amount 1}"), ("read", "nil", "{0 4, 1 6}")] * 2),
        ("txn-list-append", [STALE_LIST[0], SEEN_LIST]),
        ("txn-rw-register", [("txn", "[[:w 1 1]]"), ("txn", "[[:r 1 nil]]", "[[:r 1 1]]")]),
    ],
)
def test_the_model_that_fits_is_chosen_and_named(gong, model, steps):
    code, result = checked(gong, saved(steps))
    assert (code, result["model"], result["is_model_inferred"]) == (0, model, True)
    assert f"gong chose the model {model}," in gong("check", RUN).out
    assert checked(gong, RUN, "--model", model)[1]["is_model_inferred"] is False


@pytest.mark.medium
@pytest.mark.parametrize(
    ("steps", "codes"),
    [
        (COUNTER, {"counter": 1, "eventual-counter": 0, "counter-bounds": 1}),
        (
            [("add", 1), ("read", "nil", "[]"), ("read", "nil", "[1]")],
            {"set": 1, "eventual-set": 0},
        ),
        (
            [("enqueue", 1), ("enqueue", 2), ("dequeue", "nil", 2), ("dequeue", "nil", 1)],
            {"fifo-queue": 1, "at-least-once-queue": 0},
        ),
    ],
)
def test_models_with_different_promises_get_a_command_each(gong, steps, codes):
    result = gong("check", saved(steps, "a run"))
    assert (result.code, result.err.count("\n")) == (254, 1)
    commands = [shlex.split(each)[1:] for each in re.findall("`(.*?)`", result.err)]
    assert {command[-1]: gong(*command).code for command in commands} == codes
    report = gong("report", "a run")
    assert (report.code, "--model" in Path(report.out.strip()).read_text()) == (0, True)


@pytest.mark.parametrize("steps", [[("book", 1)], [("write", 1), ("read", "nil", "[1 2 3]")]])
def test_a_history_that_no_model_fits_is_refused_but_drawn(gong, steps):
    assert "no built-in model fits" in gong("check", saved(steps)).err
    assert gong("report", RUN).code == 0


@pytest.mark.parametrize(
    ("model", "recorded"),
    [
        ("eventual-counter", {"log": '{:args []\n :workload :g-counter\n :name "x"}'}),
        ("eventual-counter", {"log": "lein run test -w pn-counter --bin node"}),
        ("eventual-counter", {"run": "store/g-counter/20310524T083000.000Z"}),
        ("counter-bounds", {"results": "{:valid? false, :reads [[3 1 3]], :errors [[3 1 3]]}"}),
        ("counter", {"results": KNOSSOS.replace("true", "false")}),
    ],
)
def test_a_store_says_which_promise_was_made(gong, model, recorded):
    assert checked(gong, saved(COUNTER, **recorded))[1]["model"] == model


@pytest.mark.medium
@pytest.mark.parametrize(
    ("steps", "recorded", "code"),
    [
        (STALE, {}, 1),
        (STALE, {"results": "{:perf {:valid? true}, :valid? true}"}, 1),
        (STALE, {"results": "{:valid? true}"}, 1),
        (STALE, {"results": "{:stats {:valid? false}, :causal {:valid? true}}"}, 2),
        (STALE, {"results": KNOSSOS, "log": " :workload :lin-kv"}, 1),
        ([*STALE_LIST, SEEN_LIST], {}, 2),
        ([*STALE_LIST, SEEN_LIST], {"log": " :consistency-models [:serializable]"}, 0),
        ([*STALE_LIST, SEEN_LIST], {"log": " :consistency-models [:strict-serializable]"}, 1),
        ([*STALE_LIST, SEEN_LIST], {"results": "{:anomaly-types (:G-single-realtime)}"}, 1),
        ([STALE_LIST[0], ("txn", "[[:r 1 nil]]", "[[:r 1 [1 1]]]")], {}, 1),
    ],
)
def test_only_the_breach_of_a_promise_is_a_violation(gong, steps, recorded, code):
    found, result = checked(gong, saved(steps, **recorded))
    assert (found, bool(result.get("suspected"))) == (code, code == 2)
    if code == 2:
        assert result["suspected"]["explanation"].split("\n")[0] in gong("check", RUN).out
        assert 'id="suspected"' in Path(gong("report", RUN).out.strip()).read_text()
        assert gong("check", RUN, "--model", result["model"]).code == 1


@pytest.mark.medium
@pytest.mark.parametrize("seed", range(20))
def test_a_correct_register_is_never_convicted_for_its_initial_value(gong, seed):
    random = Random(seed)
    state = initial = random.randrange(3)
    steps = [random.choice([("read", "nil", state), ("cas", f"[{state} {state}]")])]
    for _ in range(8):
        old, state = state, random.randrange(3)
        steps += [
            random.choice([("write", state), ("cas", f"[{old} {state}]")]),
            ("read", "nil", state),
        ]
    code, result = checked(gong, saved(steps))
    assert (code, result["probable_initial"]) == (2, initial)
    assert f"--initial {initial}" in result["reason"]
    assert gong("check", RUN, "--initial", str(initial)).code == 0


@pytest.mark.parametrize(
    ("model", "steps", "flag"),
    [
        ("register", FROM_ZERO, "--initial 0"),
        ("kv", [("get", "nil", '"a b"'), ("put", '"a b"')], "--initial '\"a b\"'"),
        ("counter", [("read", "nil", 5), ("add", 1), ("read", "nil", 6)], "--initial 5"),
        ("set", [("add", 1), ("read", "nil", "[1 9]")], "--initial '[9]'"),
    ],
)
def test_a_named_model_keeps_its_verdict_and_names_the_initial_value(gong, model, steps, flag):
    result = gong("check", saved(steps), "--model", model)
    assert (result.code, f"pass {flag}." in result.out) == (1, True)
    assert gong("check", RUN, "--model", model, *shlex.split(flag)).code == 0


@pytest.mark.parametrize("end", ["ok", "info"])
def test_a_cas_does_not_hide_the_initial_value(gong, end):
    cas = operation(0, "cas", "[0 2]", end=end, process=1, took=99)
    reads = (
        operation(10, "read", result=2),
        operation(20, "write", 3),
        operation(30, "read", result=3),
    )
    late = operation(5, "read", result=0, process=2, took=90)
    Path("h.edn").write_text(text_of(cas, late, *reads))
    assert checked(gong, "h.edn")[1]["probable_initial"] == 0


def test_a_concurrent_write_does_not_hide_the_initial_value(gong):
    steps = ("read", "nil", 0), ("write", 3, 3), ("read", "nil", 3), ("read", "nil", 0)
    parts = (operation(10 * n, f, v, result=r) for n, (f, v, r) in enumerate(steps, start=1))
    Path("h.edn").write_text(text_of(operation(0, "write", 0, process=1, took=99), *parts))
    code, result = checked(gong, "h.edn")
    assert (code, result["probable_initial"]) == (2, 0)


def test_an_initial_value_does_not_excuse_another_violation(gong):
    code, result = checked(gong, saved([*FROM_ZERO, *STALE]))
    assert (code, result["counterexample"]["anomaly"]) == (1, "stale read")
    assert result["probable_initial"] == 0
    assert gong("check", RUN, "--certificate", "proof.json").code == 1
    assert "(--initial 0)" in gong("check", RUN).out
    assert json.loads(Path("proof.json").read_text())["initial"] == 0
    assert gong("verify", RUN, "proof.json").code == 0


@pytest.mark.parametrize(
    "steps",
    [
        [("write", 1), ("read", "nil", 7), *STALE],
        [("read", "nil", 7), ("read", "nil", 8), ("write", 1)],
    ],
)
def test_a_value_that_nobody_wrote_is_not_always_taken_for_the_initial_one(gong, steps):
    code, result = checked(gong, saved(steps))
    assert (code, "probable_initial" in result) == (1, False)


def test_a_run_that_knossos_passed_is_checked_from_its_initial_value(gong):
    result = gong("check", saved(FROM_ZERO, results=KNOSSOS), "--certificate", "proof.json")
    assert (result.code, "(--initial 0)" in result.out) == (0, True)
    assert json.loads(Path("proof.json").read_text())["initial"] == 0
    assert gong("verify", RUN, "proof.json").code == 0


@pytest.mark.parametrize("edn", [None, "", "version https://git-lfs.github.com/spec/v1\n"])
def test_a_run_falls_back_on_its_text_and_skips_remarks(gong, edn):
    Path(RUN).mkdir(parents=True)
    if edn is not None:
        Path(RUN, "history.edn").write_text(edn)
    lines = "0 :invoke :write 1", '1 :info :log "connected"', "0 :ok :write 1"
    Path(RUN, "history.txt").write_text("".join(f"{line}\n" for line in lines))
    result = gong("check", RUN, "--verbose", "--known-failure", "no result")
    assert (result.code, ":log in line 2 is skipped" in result.err) == (0, True)
    Path(RUN, "history.txt").write_text("0 :invoke :read nil\n1 :info :write 1\n")
    assert gong("check", RUN).code == 254


@pytest.mark.medium
def test_a_store_has_a_line_and_a_page_for_each_run(gong):
    saved(STALE, "store/a/1")
    saved([("write", 1), ("read", "nil", 1)], "store/<b>/2")
    Path("store/a/3").mkdir()
    Path("store/a/3/jepsen.log").touch()
    result = gong("check", "store")
    starts = ["store/<b>/2: linearizable", "store/a/1: NOT", "store/a/3: skipped", "3 runs: 1 not"]
    lines = result.out.splitlines()
    assert [line[: len(start)] for line, start in zip(lines, starts, strict=True)] == starts
    assert (result.code, [*Path("store").rglob("*.html")]) == (1, [])
    saved(COUNTER, "store/c/4")
    code, found = checked(gong, "store")
    assert (code, [each.get("valid") for each in found["files"]]) == (254, [True, False, None])
    Path("store/index.html").write_text("theirs")
    assert gong("report", "store").out == "store/index.gong.html\n"
    page = Path("store/index.gong.html").read_text()
    assert "<b>/2" not in page
    links = re.findall(r'href="\./([^"]*)">[^<]*/\d</a>', page)
    runs = "%3Cb%3E/2", "a/1", "c/4"
    assert links == [f"{run}/history.html?list=../../index.gong.html" for run in runs]
    assert re.search(r"not valid</span></td>\s*<td[^>]*>stale read</td>", page)
    assert "operations" not in page.partition("<tbody>")[2].partition("c/4")[0]
    assert "Stale read" in Path("store/a/1/history.html").read_text()


@pytest.mark.parametrize("limit", ["--max-recovery=2", "--max-unavailable=2"])
@pytest.mark.parametrize(("grudge", "code"), [('{"n1" #{"n2"}}', 0), ('{"n1" #{}}', 2)])
def test_a_fault_that_did_not_happen_passes_no_limit(gong, limit, grudge, code):
    writes = [operation(100 * n, "write", n) for n in range(40)]
    faults = nemesis(1, "start", f"[:isolated {grudge}]"), nemesis(2, "stop", ":network-healed")
    Path("history.edn").write_text(text_of(*writes, *faults))
    result = gong("stats", "history.edn", limit)
    assert (result.code, "cut no link" in result.out) == (code, code == 2)
    assert ("start cut no link" in gong("check", "history.edn").err) == (code == 2)


def read_of(key, found):
    return "txn", f"[[:r {key} nil]]", f"[[:r {key} {found}]]"


def keyed(key, found):
    return ("read", f"[{key} nil]", f"[{key} {found}]"), ("write", f"[{key} 3]")


ACQUIRE, RELEASE = ("acquire", "nil"), ("release", "nil")
WRITE_TXN = "txn", "[[:w 1 1]]"
REMOVED = ("add", 1), ("remove", 1), ("read", "nil", "[1]")


@pytest.mark.medium
@pytest.mark.parametrize(
    ("steps", "code"),
    [
        ([read_of(1, 0), WRITE_TXN, read_of(1, 1)], 2),
        ([read_of(1, "nil"), WRITE_TXN, read_of(1, 0)], 1),
        ([read_of(1, 0), WRITE_TXN, read_of(1, 7)], 1),
        ([WRITE_TXN, read_of(1, 7)], 1),
        ([read_of(1, "[0]"), STALE_LIST[0], read_of(1, "[0 1]")], 2),
        ([STALE_LIST[0], read_of(1, "[1 0]")], 1),
        ([*keyed(1, 4), *keyed(2, 5)], 2),
        ([*keyed(1, 4)[::-1], *keyed(2, 5)[::-1]], 1),
        ([("read", "nil", 1), ("read", "nil", 2)], 2),
        ([("read", "nil", "{0 1}"), ("write", "{0 2}")], 2),
        (REMOVED, 2),
        ([ACQUIRE, RELEASE, RELEASE], 1),
    ],
)
def test_a_test_that_may_differ_from_the_model_is_not_convicted(gong, steps, code):
    found, result = checked(gong, saved(steps))
    assert (found, bool(result.get("suspected"))) == (code, code == 2)
    assert "--initial '{" not in json.dumps(result)
    assert gong("check", RUN, "--model", result["model"]).code == 1


@pytest.mark.medium
@pytest.mark.parametrize(("last", "codes"), [(1, (2, 0)), (0, (1, 1))])
def test_transactions_get_a_probable_initial_value_as_registers_do(gong, last, codes):
    run = saved([read_of(1, 0), read_of(2, 0), WRITE_TXN, read_of(1, last)])
    level = "--consistency", "strict-serializable"
    result = gong("check", run, *level)
    assert (result.code, "--initial 0" in result.out) == (codes[0], True)
    assert ("stale read" in result.out) == (last == 0)
    assert "--initial 0" in gong("check", run, *level, "--model", "txn-rw-register").out
    assert gong("check", run, *level, "--initial", "0", "--certificate", "c.json").code == codes[1]
    assert gong("verify", f"{run}/history.edn", "c.json").code == 0


@pytest.mark.parametrize("second", [0, 1])
def test_a_lock_may_be_reentrant(gong, second):
    parts = operation(0, "acquire"), operation(10, "acquire", process=second)
    Path("h.edn").write_text(text_of(*parts))
    result = gong("check", "h.edn")
    assert (result.code, "reentrant" in result.out) == (2, second == 0)


SET_FULL = "{:workload {:valid? %s, :stable-count 1, :never-read-count 0}, :crash {:valid? false}}"
STALE_SET = ("add", 1), ("read", "nil", "[]"), ("read", "nil", "[1]")


@pytest.mark.medium
@pytest.mark.parametrize(
    ("steps", "results", "code"),
    [
        (STALE_SET, SET_FULL % "true", 0),
        (STALE_SET, SET_FULL % "false", 2),
        ([("write", 1), ("read", "nil", 1)], KNOSSOS.replace("true", "false"), 0),
        (STALE, "{:workload {:valid? true}, :disk {:valid? false}, :valid? false}", 2),
        (STALE, "{:causal {:valid? true}, :crash {:valid? false}, :valid? false}", 2),
        (REMOVED, KNOSSOS.replace("true", "false"), 1),
        (FROM_ZERO, "{:valid? true, :configs ({:model {}}), :final-paths ()}", 2),
        ([("insert", "[nil 1]"), ("insert", "[2 nil]")], None, 254),
    ],
)
def test_the_verdict_of_the_tests_own_checker_is_not_contradicted(gong, steps, results, code):
    assert gong("check", saved(steps, results=results)).code == code


def test_an_initial_value_that_was_not_ruled_out_prevents_a_conviction(gong, monkeypatch):
    steps = ("read", "nil", 0), ("write", 3, 3), ("read", "nil", 3), ("read", "nil", 0)
    parts = (operation(10 * n, f, v, result=r) for n, (f, v, r) in enumerate(steps, start=1))
    Path("h.edn").write_text(text_of(operation(0, "write", 0, process=1, took=99), *parts))
    monkeypatch.setattr(review, "check", lambda *_, **__: Undecided("the limit was reached"))
    code, result = checked(gong, "h.edn")
    assert (code, "could not quickly check" in result["reason"]) == (2, True)


def advised(gong, text):
    """Run each command in a text, and return the exit statuses."""
    return [gong(*shlex.split(each)[1:]).code for each in re.findall("`(gong .*?)`", text)]


def collection(insert, take, order):
    return [*((insert, n) for n in (2, 3, 1, 4)), *((take, "nil", n) for n in (*order, "nil"))]


@pytest.mark.medium
@pytest.mark.parametrize(
    ("steps", "noun"),
    [
        (collection("push", "pop", (2, 3, 1, 4)), "a FIFO queue"),
        (collection("push", "pop", (1, 2, 3, 4)), "a min-heap"),
        (collection("push", "pop", (4, 3, 2, 1)), "a max-heap"),
        (collection("insert", "poll", (2, 3, 1, 4)), "a FIFO queue"),
        (collection("insert", "poll", (1, 2, 3, 4)), "a min-heap"),
        ([("insert", "[1 7]"), ("insert", "[2 5]"), ("poll", "nil", "[1 7]"), ("insert", "[0 9]"),
          ("poll", "nil", "[0 9]")], "a min-heap"),
        ([("push", '"a"'), ("push", '"b"'), ("pop", "nil", '"a"')], "a FIFO queue"),
        ([ACQUIRE] * 3 + [RELEASE] * 3 + [ACQUIRE], "a semaphore with 3 permits"),
    ],
)  # fmt: skip
def test_a_similar_object_is_not_convicted(gong, steps, noun):
    code, result = checked(gong, saved(steps, "a run"))
    assert (code, f"for {noun}, which fits" in result["reason"]) == (2, True)
    assert advised(gong, result["reason"]) == [0, 1]
    assert gong("check", saved(steps, results=KNOSSOS.replace("true", "false"))).code == 1


@pytest.mark.medium
@pytest.mark.parametrize(
    ("steps", "similar"),
    [
        (collection("push", "pop", (2, 1, 3, 4)), "Queue"),
        (collection("push", "pop", (2, 3, 1)), "Queue"),
        (collection("insert", "poll", (1, 2, 2, 3, 4)), "MinHeap"),
        (collection("insert", "poll", (4, 3, 1, 2)), "MaxHeap"),
        ([ACQUIRE] * 2 + [RELEASE] * 3, "Semaphore --initial 2"),
        ([ACQUIRE, ("acquire", "nil", "false"), ACQUIRE], "Semaphore --initial 2"),
    ],
)
def test_a_history_that_fits_no_reading_is_convicted(gong, steps, similar):
    assert gong("check", saved(steps)).code == 1
    assert (
        gong("check", RUN, "--model", *f"gong.checker.models.similar:{similar}".split()).code == 1
    )


@pytest.mark.medium
@pytest.mark.parametrize("beginning", [(), FROM_ZERO[:1]])
def test_a_stale_read_is_a_violation_that_names_the_assumed_promise(gong, beginning):
    steps = *beginning, *STALE
    result = gong("check", saved(steps))
    assert (result.code, "assumed that the system promises" in result.out) == (1, True)
    assert advised(gong, result.out) == [0]
    code, found = checked(gong, saved(steps, log=" :workload :seq-kv"))
    assert (code, advised(gong, found["reason"])) == (2, [0, 1])
    lost = *steps, ("read", "nil", 9)
    assert gong("check", saved(lost, log=" :workload :seq-kv")).code == 1


@pytest.mark.parametrize("is_first", [True, False])
def test_an_action_without_a_completion_is_no_fault(gong, is_first):
    writes = [operation(100 * n, "write", n) for n in range(40)]
    earlier = [] if is_first else [nemesis(1, "stop", ":network-healed")]
    Path("history.edn").write_text(text_of(*writes, *earlier, nemesis(2, "start", "nil")[:1]))
    result = gong("stats", "history.edn", "--max-unavailable=2")
    assert (result.code, "did not complete" in result.out) == (2, True)


@pytest.mark.parametrize(("second", "code"), [(3, 2), (5, 1)])
@pytest.mark.parametrize("has_thrown", [True, False])
def test_an_action_with_an_unknown_effect_may_delay_a_recovery(gong, has_thrown, second, code):
    ends = ("fail" if 10 <= n < 70 else "ok" for n in range(90))
    writes = [operation(100 * n, "write", n, end=end) for n, end in enumerate(ends)]
    faults = nemesis(1, "kill", '{"n1" :killed}'), nemesis(2, "start", '{"n1" :started}')
    last = nemesis(second, "kill", 'nil, :error "indeterminate"')[: 1 + has_thrown]
    Path("history.edn").write_text(text_of(*writes, *faults, last))
    assert gong("stats", "history.edn", "--max-recovery=2").code == code


def test_the_anomalies_of_transactions_precede_their_timeline(gong):
    saved([*STALE_LIST, SEEN_LIST], log=" :consistency-models [:strict-serializable]")
    page = Path(gong("report", RUN).out.strip()).read_text()
    assert page.index('id="timeline') > page.index('id="anomalies"')


def test_advised_commands_repeat_the_options(gong):
    flags = "--format", "jepsen-edn", "--no-keyed"
    saved([("write", "[1 2]"), ("write", "[3 4]"), ("read", "nil", "[1 2]")])
    text = gong("check", RUN, *flags, "--html", "page.html").out
    assert (" ".join(flags) in text, advised(gong, text)) == (True, [0])
    assert Path("page.html").read_text().count("--format jepsen-edn --no-keyed") > 1
    saved([("read", "nil", 5), ("add", 1), ("read", "nil", 6)])
    assert advised(gong, gong("check", RUN, "--initial", "5").err) == [0, 0, 0]
    assert gong("check", RUN, "--effect-within", "5").err.count("--effect-within 5") == 3


def test_no_command_is_advised_for_a_model_that_refuses_the_initial_value(gong):
    result = gong("check", saved([("add", 1), ("read", "nil", "[1 9]")]), "--initial", "[9]")
    assert (result.code, advised(gong, result.err)) == (254, [0])
    assert "the model eventual-set takes no initial state" in result.err


def test_advised_commands_repeat_the_fields_of_the_key(gong):
    steps = ("add", "1, :box 1"), ("add", "1, :box 2"), ("read", "nil, :box 1", "1, :box 1")
    assert advised(gong, gong("check", saved(steps), "--key-fields", "box").err)[0] == 0


def test_a_guarantee_chooses_among_the_models_that_fit(gong):
    code, result = checked(gong, saved(COUNTER), "--consistency", "linearizable")
    assert (code, result["model"]) == (1, "counter")
