"""Each doubt has a history that raises it, and a similar one that passes."""

import ast
import io
import json
from itertools import count

import pytest

import gong
from gong.checker import UndecidedError, UnsupportedError
from gong.checker.stages import readings
from tests.support.command_line import caller


def done(f, value=None, output=None, process=0, **fields):
    return {"process": process, "f": f, "value": value, "output": output, **fields}


def text_of(*records):
    times = count(0, 10)
    timed = ({"call": next(times), "return": next(times)} | each for each in records)
    return "".join(f"{json.dumps(each)}\n" for each in timed)


@pytest.fixture(params=["columns", "a list"])
def doubts(request):
    def find(model, *records):
        history = gong.load(io.BytesIO(text_of(*records).encode()))
        given = history if request.param == "columns" else [*history.operations]
        verdict = gong.check(given, model)
        assert verdict.outcome == "passed" or verdict.formal
        return [each.kind for each in getattr(verdict, "doubts", ())]

    return find


WRITE, READ = done("write", 1), done("read", None, 1)


@pytest.mark.parametrize(
    ("model", "update", "has_result"),
    [
        ("register", WRITE, False),
        ("fifo-queue", done("enqueue", 1, "OK"), False),
        ("counter", done("add", 1, 1), False),
        ("set", done("add", 1), False),
        ("set", done("add", 1, output=True), True),
        ("kv", done("delete", None, output=False), True),
        ("cas-register", done("cas", [1, 2], output=False), True),
        ("mutex", done("acquire"), True),
    ],
)
def test_an_update_is_a_result_only_if_it_could_have_been_wrong(doubts, model, update, has_result):
    assert doubts(model, update) == ([] if has_result else ["no result"])


@pytest.mark.parametrize(
    ("f", "value", "attempts"), [("read", None, 10), ("write", 2, 10), ("cas", [5, 6], 50)]
)
def test_failures_must_be_too_many_for_chance(doubts, f, value, attempts):
    others = [each for each in (WRITE, done("cas", [7, 8], output=False)) if each["f"] != f]
    others += [done("read")] if f == "write" else [READ] if f == "cas" else []
    refused = done(f, value, status="fail", error="busy")
    assert doubts("cas-register", *others, *[refused] * (attempts - 1)) == []
    assert doubts("cas-register", *others, *[refused] * attempts) == ["no success"]


@pytest.mark.parametrize("status", ["fail", "info"])
def test_not_found_is_a_doubt_only_if_no_order_explains_it(doubts, status):
    written = done("put", 1, key="x"), done("get", None, 1, key="x")
    missing = done("get", process=1, key="x", status=status, error="not found")
    assert doubts("kv", *written, missing) == ["not found"]
    assert doubts("kv", *written, done("delete", key="x"), missing) == []
    assert doubts("kv", *written, missing | {"key": "y"}) == []
    assert doubts("kv", *written, missing, done("delete", key="x")) == ["not found"]


@pytest.mark.parametrize(("order", "found"), [((0, 1, 2), ["not found"]), ((2, 0, 1), [])])
def test_a_nil_read_of_jepsen_has_two_readings(order, found):
    steps = (":write", 1), (":read", 1), (":read", "nil")
    text = "".join(
        f"{{:process 0 :type {kind} :f {steps[at][0]} :value {steps[at][1]}}}\n"
        for at in order
        for kind in (":invoke", ":ok")
    )
    verdict = gong.check(gong.load(io.BytesIO(text.encode())), "register")
    assert [each.kind for each in getattr(verdict, "doubts", ())] == found


def test_a_lock_without_sessions_has_two_readings(doubts):
    assert doubts("mutex", done("acquire"), done("release")) == []
    assert doubts("mutex", done("acquire"), done("release", process=1)) == ["foreign release"]
    assert doubts("mutex", done("acquire", session=1), done("release", process=1, session=1)) == []


def test_a_number_and_its_string_may_be_one_key(doubts):
    written = WRITE | {"key": 7}, READ | {"key": 7}
    assert doubts("register", *written, done("read", key="7")) == ["unclear keys"]
    assert doubts("register", done("read", key="7"), *written) == []


def test_a_process_is_a_dropped_client_only_if_it_uses_the_data(doubts):
    written = WRITE | {"key": "x"}, READ | {"key": "x"}
    assert doubts("register", *written, done("fetch", None, 9, "a", key="x")) == ["dropped client"]
    assert doubts("register", *written, done("kill", "n1", process="chaos")) == []


def test_a_clock_must_separate_the_calls_of_a_process(doubts):
    def times(per_tick):
        ticks = (10**6 * (at // per_tick) for at in range(60))
        records = (READ | {"call": tick + 10, "return": tick + 10} for tick in ticks)
        return doubts("register", WRITE | {"call": 0, "return": 5}, *records)

    assert (times(1), times(10)) == ([], ["unreliable times"])
    late = {"call": 17 * 10**17, "return": 17 * 10**17 + 5}
    assert doubts("register", WRITE, READ | late) == ["unreliable times"]


def checked(*records, **options):
    return gong.check(gong.load(io.BytesIO(text_of(*records).encode())), "register", **options)


def test_a_doubt_is_no_pass_until_it_is_accepted():
    with pytest.raises(UndecidedError, match=r'known_failure="no result"\.$'):
        bool(checked(WRITE))
    assert checked(WRITE, known_failure="no result: only read").outcome == "undecided"
    verdict = checked(WRITE, known_failure=["stale read", "no result: only write"])
    assert verdict
    assert [each.anomaly for each in verdict.known_failures] == ["no result"]


def test_an_accepted_violation_hides_no_other():
    stale = [each | {"key": "x"} for each in (WRITE, done("write", 2), READ, done("read", None, 2))]
    assert checked(*stale, known_failure="stale read").outcome == "passed"
    verdict = checked(*stale, done("read", None, 9, key="y"), known_failure="stale read")
    assert not verdict
    assert "No known failure covers this" in verdict.counterexample.explanation


@pytest.mark.parametrize(
    ("value", "said"),
    [
        ("no reslt", "the closest is 'no result'"),
        ("stuck", "a check has no finding 'stuck'"),
        ("lost write after kill", "only a run"),
        ("no result: (", "invalid regular expression"),
        ("", "expected NAME"),
    ],
)
def test_a_misspelt_name_is_refused(value, said, capsys, tmp_path):
    with pytest.raises(UnsupportedError, match=said):
        checked(WRITE, READ, known_failure=value)
    (file := tmp_path / "history.jsonl").write_text(text_of(WRITE, READ))
    result = caller(capsys)("check", file, "--known-failure", value)
    assert (result.code, said in result.err) == (254, True)


def test_a_foreign_release_is_doubted_without_checking_the_rest_again(monkeypatch):
    turns = [done("acquire"), done("release", process=1)] * 100
    history = gong.load(io.BytesIO(text_of(*turns).encode()))
    lengths, recheck = [], readings.recheck

    def counted(part, *rest):
        lengths.append(len(part.operations))
        return recheck(part, *rest)

    monkeypatch.setattr(readings, "recheck", counted)
    assert [each.kind for each in gong.check(history, "mutex").doubts] == ["foreign release"]
    assert lengths == [2]


TIED = [each | {"call": 20, "return": 20} for each in (done("write", 2), READ)]
OPEN_VERDICTS = {
    "unreliable times": ("register", [WRITE, *TIED], {"consistency": "sequential"}),
    "unchecked result": ("counter", [done("add", 1, 5), done("add", 1, 5)], {}),
    "unchecked result: without an ID": (
        "unique-ids",
        [done("generate"), done("generate", None, 1)],
        {},
    ),
    "no result": ("register", [WRITE | {"status": "info"}], {}),
    "not checked": ("kv", [WRITE, READ], {"budget": gong.Budget(time_limit_s=1e-9)}),
}


@pytest.mark.parametrize("name", OPEN_VERDICTS)
def test_an_undecided_verdict_is_accepted_only_by_its_own_name(name):
    model, records, options = OPEN_VERDICTS[name]
    history = gong.load(io.BytesIO(text_of(*records).encode()))
    others = [each for each in OPEN_VERDICTS if each.partition(":")[0] != name.partition(":")[0]]
    verdict = gong.check(history, model, known_failure=others, **options)
    assert (verdict.outcome, verdict.doubt) == ("undecided", name.partition(":")[0])
    assert gong.check(history, model, known_failure=name, **options).outcome == "passed"


NO_TIME = {"budget": gong.Budget(time_limit_s=1e-9)}
SUMS = [done("add", 1, 5), done("add", 1, 5)]
REFUSED = [done("read", process=1, status="fail", error="busy")] * 10
HIDDEN = [
    ("unchecked result", "no success", "counter", [*SUMS, *REFUSED], {}),
    ("unchecked result", "no result", "unique-ids", [done("generate")], {}),
    ("no result", "no success", "register", REFUSED, {}),
    ("not checked", "no result", "register", [WRITE], NO_TIME),
    ("not checked", "unclear keys", "kv", [WRITE, READ, WRITE | {"key": "x"}], NO_TIME),
    (
        "unreliable times",
        "not found",
        "register",
        [WRITE, *TIED, done("read", call=40, status="fail", error="not found") | {"return": 50}],
        {"consistency": "sequential"},
    ),
]


@pytest.mark.parametrize(("reason", "other", "model", "records", "options"), HIDDEN)
def test_an_accepted_reason_hides_no_other_doubt(reason, other, model, records, options):
    history = gong.load(io.BytesIO(text_of(*records).encode()))
    verdict = gong.check(history, model, known_failure=reason, **options)
    assert (verdict.outcome, [each.kind for each in verdict.doubts]) == ("undecided", [other])
    assert [each.anomaly for each in verdict.known_failures] == [reason]
    with pytest.raises(AssertionError, match=f'known_failure="{other}"'):
        gong.assert_consistent(history, model, known_failure=reason, **options)
    assert gong.check(history, model, known_failure=[reason, other], **options)


def test_the_command_keeps_the_other_doubts_of_an_accepted_reason(capsys, tmp_path):
    (file := tmp_path / "history.jsonl").write_text(text_of(*SUMS, *REFUSED))
    command = "check", file, "--model", "counter", "--known-failure", "unchecked result"
    result = caller(capsys)(*command)
    assert (result.code, '--known-failure "no success"' in result.out) == (2, True)
    assert caller(capsys)(*command, "--known-failure", "no success").code == 0


def test_the_command_names_the_doubt_of_an_undecided_verdict_once(capsys, tmp_path):
    (file := tmp_path / "history.jsonl").write_text(text_of(WRITE, *TIED))
    command = "check", file, "--model", "register", "--consistency", "sequential"
    out = caller(capsys)(*command).out
    assert out.count("within one tick") == out.count('--known-failure "unreliable times"') == 1
    result = json.loads(caller(capsys)(*command, "--json").out)
    assert (result["valid"], result["doubts"][0]["name"]) == (None, "unreliable times")
    assert caller(capsys)(*command, "--known-failure", "unreliable times").code == 0
    assert caller(capsys)(*command, "--known-failure", "not checked").code == 2


class BusyError(Exception):
    pass


class Box:
    def __init__(self):
        self.value = None

    def put(self, value):
        self.value = value

    def get(self):
        return self.value


class RacyBox(Box):
    def put(self, value):
        if value == 2:
            raise BusyError
        super().put(value)


def test_an_exception_that_no_order_explains_is_not_accepted_as_a_limit():
    recording, model = gong.record(RacyBox(), Box), gong.model_of(Box)
    recording.object.put(1)
    recording.object.get()
    with pytest.raises(BusyError):
        recording.object.put(2)
    verdict = gong.check(recording, model, known_failure="not checked")
    assert (verdict.outcome, verdict.doubt) == ("undecided", "unexplained exception")
    assert "raised BusyError from put" in verdict.reason
    assert gong.check(recording, model, known_failure="unexplained exception")


@pytest.mark.slow
def test_gong_names_the_kind_of_each_undecided_verdict(request):
    """Only a user's model may rely on the default, with which a suspected violation is "not checked"."""
    root, unnamed = request.config.rootpath, []
    for file in (each for part in ("checker", "harness") for each in (root / part).rglob("*.py")):
        text = file.read_text()
        for node in ast.walk(ast.parse(text)) if "Undecided" in text else ():
            match node:
                case ast.Call(ast.Name("Undecided" | "Unconfirmed"), _, keywords):
                    if all(each.arg != "doubt" for each in keywords):
                        unnamed.append(f"{file.relative_to(root)}:{node.lineno}")
    assert unnamed == []
