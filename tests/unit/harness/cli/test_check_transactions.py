"""`gong check` and `gong verify` on transactions: Elle's files, wrong input and exit statuses."""

import json
from dataclasses import replace

import pytest

from gong.checker.transactions import found as budgets
from gong.harness.timeline.timeline import Timeline
from gong.history import load
from tests.support.command_line import caller


@pytest.fixture
def gong(capsys):
    return caller(capsys)


@pytest.fixture
def check(gong, tmp_path):
    def run(text, *arguments, model="list-append"):
        path = tmp_path / "history"
        path.write_text(text)
        return gong("check", path, "--model", model, *arguments)

    return run


def edn(*transactions):
    """Return transactions that run one after the other. Each is a request, or that and a response."""
    pairs = [one if isinstance(one, tuple) else (one, one) for one in transactions]
    return "".join(
        f"{{:type :{kind}, :process {process}, :f :txn, :value {value}}}\n"
        for process, pair in enumerate(pairs)
        for kind, value in zip(("invoke", "ok"), pair, strict=True)
    )


STALE_READS = {
    "keyword keys": edn("[[:append :x 1]]", ("[[:r :x]]", "[[:r :x nil]]")),
    "vector keys": edn("[[:append [1 :a] 1]]", "[[:r [1 :a] []] [:r [1 :b] []]]"),
    "big integers": edn("[[:append 1N 1N]]", "[[:append 1 2]]", "[[:r 1 (1)]]"),
    "string values": edn('[[:append 1 "a,]"]]', '[[:append 1 "b\\""]]', '[[:r 1 ["a,]"]]]'),
    "no process and no f": """
        {:index 0 :type :invoke :value [[:append 1 1]]} {:index 1 :type :ok :value [[:append 1 1]]}
        {:index 2 :type :invoke :value [[:r 1 nil]]} {:index 3 :type :ok :value [[:r 1 []]]}""",
    "records and a nemesis": """[
        #jepsen.history.Op{:index 0, :time 5, :type :invoke, :process 0, :f :txn, :value [[:append 1 1]]}
        #jepsen.history.Op{:index 1, :time 6, :type :info, :process :nemesis, :f :kill, :value {"n1" :ok}}
        #jepsen.history.Op{:index 2, :time 7, :type :ok, :process 0, :f :txn, :value [[:append 1 1]]}
        #jepsen.history.Op{:index 3, :time 8, :type :invoke, :process 1, :f :txn, :value [[:r 1 nil]]}
        #jepsen.history.Op{:index 4, :time 9, :type :ok, :process 1, :f :txn, :value [[:r 1 nil]]}]""",
    "an array with a process that continues after an info": json.dumps(
        [
            {"type": kind, "process": 0, "value": [micro]}
            for end, micro in (
                ("ok", ["append", 1, 1]),
                ("info", ["append", 1, 2]),
                ("ok", ["r", 1, []]),
            )
            for kind in ("invoke", end)
        ]
    ),
}


@pytest.mark.medium
@pytest.mark.parametrize("text", STALE_READS.values(), ids=STALE_READS)
def test_a_stale_read_is_found_and_verified_in_each_form_of_file(check, gong, tmp_path, text):
    certificate = tmp_path / "certificate.json"
    code, out, err = check(text, "--certificate", certificate)
    assert (code, err) == (1, "")
    assert out.startswith("NOT strict-serializable")
    assert "(stale read)" in out
    code, out, _ = gong("verify", tmp_path / "history", certificate)
    assert code == 0
    assert out.startswith("verified: NOT strict-serializable as a list-append; the history shows")
    # The certificate has the formal verdict, even if no transaction saw another.
    assert check(text, "--consistency", "serializable", "--certificate", certificate).code != 1
    assert gong("verify", tmp_path / "history", certificate).out.startswith(
        "verified: serializable"
    )


def test_the_json_result_has_the_cycle_and_the_levels(check):
    result = json.loads(check(STALE_READS["keyword keys"], "--json").out)
    (anomaly,) = result["anomalies"]
    assert (result["valid"], anomaly["name"]) == (False, "G-single-item-realtime")
    edges = [(step["from"], step["kind"], step["to"], step["key"]) for step in anomaly["cycle"]]
    assert edges == [(0, "realtime", 1, None), (1, "rw", 0, ":x")]
    assert [one["line"] for one in anomaly["transactions"]] == [1, 3]
    assert result["not"] == ["strong-snapshot-isolation"]
    assert result["satisfies"] == ["strong-session-serializable", "strong-read-committed"]


def test_a_file_of_completions_has_process_order_but_no_real_time(check):
    text = (
        "{:type :ok :process 0 :value [[:append 1 1]]}\n{:type :ok :process 1 :value [[:r 1 []]]}\n"
    )
    code, _, err = check(text)
    assert code == 254
    assert "no real time" in err
    session = ("--consistency", "strong-session-serializable", "--known-failure", "no result")
    code, out, _ = check(text, *session)
    assert code == 0
    assert "strict-serializable" not in out
    assert check(text.replace(":process 1", ":process 0"), *session).code == 1
    code, _, err = check(text + edn("[[:r 1 nil]]"), *session)
    assert code == 254
    assert ":1: this is a response, but no invocation" in err


@pytest.mark.medium
@pytest.mark.parametrize("engine", ["auto", "reference"])
@pytest.mark.parametrize(
    ("wrong", "complaint"),
    [
        ("[[:append 1 1]]", "1 is written to the key 1 again, after line 1"),
        ("[[:append 2 1] [:append 2 1]]", "1 is written to the key 2 twice"),
        ("[[:w 1 2]]", "belongs to the model txn-rw-register"),
        ("[[:append 1 nil]]", "writes null"),
        ("[[:append 1]]", "writes null"),
        ("[[:remove 1 2]]", "is malformed"),
        ("[[:r nil []]]", "is malformed"),
        ("[[:r 1 nil nil]]", "is malformed"),
        ("[:append 1 2]", "is malformed"),
        ("7", "is not a transaction"),
        ("[[:r 1 1]]", "does not return a list"),
        ('[[:r 1 ["1"]]]', 'returned "1", but 1 was written'),
        (("[[:append 1 2]]", "[[:append 1 3]]"), "only the results of reads may differ"),
        (("[[:r 1 nil]]", "[[:r 2 []]]"), "only the results of reads may differ"),
        (("[[:r 1 nil]]", "nil"), "its completion has no value"),
    ],
)
def test_wrong_input_gets_one_error_with_its_line(check, wrong, complaint, engine):
    code, out, err = check(edn("[[:append 1 1]]", wrong, "[[:r 1 [9]]]"), "--engine", engine)
    assert (code, out, err.count("\n")) == (254, "", 1)
    assert ": line 3: " in err
    assert complaint in err


def test_several_levels_each_get_a_verdict_and_the_first_violated_one_is_the_headline(check):
    text = edn("[[:append 1 1] [:append 2 1]]", "[[:r 1 []] [:r 2 [1]]]")
    code, out, _ = check(text, "--consistency", "monotonic-atomic-view,read-atomic,PL-2+")
    assert code == 1
    assert out.startswith("NOT read-atomic (")
    assert "\n  fractured-read: the history requires T0 before T1 before T0" in out
    assert "monotonic-atomic-view holds, read-atomic is violated and consistent-view is" in out


@pytest.mark.parametrize(
    ("name", "complaint"),
    [
        ("causal+wfr", "no assumption 'wfr'"),
        ("causal+wfr-keys", "only to registers"),
        ("causal,", "level ''"),
    ],
)
def test_a_wrong_assumption_or_list_of_levels_is_refused(check, name, complaint):
    code, _, err = check(edn("[[:append 1 1]]"), "--consistency", name)
    assert code == 254
    assert complaint in err


def test_a_history_without_real_time_has_no_real_time_anomaly(check):
    text = "r(1,1,0,0)\nw(1,1,1,1)\n"
    code, out, _ = check(text, "--consistency", "causal", "--json", model="rw-register")
    assert (code, json.loads(out)["anomaly_counts"], json.loads(out)["not"]) == (0, {}, [])


def test_an_option_makes_no_anomaly_found_pass_but_nothing_else(check, monkeypatch):
    monkeypatch.setattr(budgets, "STEPS", 0)
    monkeypatch.setattr(budgets, "STEPS_PER_TRANSACTION", 0)
    text, option = edn("[[:w 1 1]]", "[[:w 1 2]]", "[[:r 1 1]]"), "--pass-if-no-anomaly"
    for arguments, expected in (((), 2), ((option,), 0)):
        code, out, _ = check(text, *arguments, model="rw-register")
        assert code == expected
        assert out.startswith("undecided")
        assert "no anomaly found; the order of 2 writes to 1 key is unknown" in out
    limited = "--time-limit", "1e-9", "--engine", "reference"
    assert check(text, option, *limited, model="rw-register").code == 2
    assert check(STALE_READS["keyword keys"], option).code == 1


def test_the_transactions_during_a_fault_count_as_reads_or_writes(tmp_path):
    nemesis = "{:type :info, :process :nemesis, :f :%s, :value nil}\n"
    during = edn("[[:r 1 nil] [:r 2 nil]]", "[[:r 1 nil] [:append 1 1]]", "[[:append 1 2]]")
    path = tmp_path / "history.edn"
    path.write_text(2 * (nemesis % "start") + during + 2 * (nemesis % "stop"))
    history = load(path)
    (fault,) = Timeline(history).coverage
    assert (fault.reads, fault.writes) == (1, 2)
    assert Timeline(replace(history, operations=list(history.operations))).coverage == [fault]
