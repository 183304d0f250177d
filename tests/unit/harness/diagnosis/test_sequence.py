"""The story of a request, from recorded calls, and the texts of those calls."""

import msgspec
import pytest
from hypothesis import given, strategies as st

from gong.harness.applications.stack.handles import _multipart
from gong.harness.cluster.calls.journal import (
    CALLS_FILE,
    SENT_BYTES_MAX,
    Entry,
    Exchange,
    Journal,
    StoredCalls,
    read_calls,
)
from gong.harness.cluster.calls.names import Namer
from gong.harness.cluster.calls.texts import Reader, public_ids
from gong.harness.cluster.calls.tracking import Calls, Conversation
from gong.harness.diagnosis.attribution import pattern_for, set_up_of
from gong.harness.diagnosis.cause import cause_of
from gong.harness.diagnosis.sequence import RequestStory, Row, request_story
from gong.harness.run.display import summary
from gong.harness.run.result import RunResult
from gong.harness.workloads.effects import DUPLICATE
from gong.history import load

MS = 10**6
STARTUP = b"\0\0\0\x10\0\x03\0\0user\0a\0\0"


def history_of(run, operations, kills=(), *, stop="kill", results=()):
    """Each operation is a name, a value and two times. Healing is at 900 ms.

    An operation whose value is "lost" has an unknown outcome. The first ones return `results`.

    Each kill is a node and a time. A power cut also has the number of files that it has damaged.
    """
    events = [{"process": "nemesis", "type": "info", "f": "heal", "time": 900 * MS}]
    for number, (node, time, *lost) in enumerate(kills):
        for f, at in (stop, time), ("restart", time + 1):
            events.append({"process": "nemesis", "type": "info", "f": f, "time": at * MS})
            events[-1]["value"] = {"node": node}
        if stop.endswith("-caller"):
            events[-2]["value"] |= {"starts": number, "nemesis": "calls", "ids": [], "event": "x"}
            events[-1]["value"] |= {"ends": number}
        if lost:
            events[-2]["value"] |= {"starts": number}
            events[-1]["value"] |= {"ends": number, "files_with_lost_data": lost[0]}
    for process, (f, value, *times) in enumerate(operations):
        outcome = "info" if value == "lost" else "ok"
        for kind, time in zip(("invoke", outcome), times, strict=True):
            events.append(
                {"process": process, "type": kind, "f": f, "value": value, "time": time * MS}
                | {"node": "bank" if f == "list" else "api"}
            )
        if process < len(results):
            events[-1]["value"] = results[process]
    events.sort(key=lambda event: event["time"])
    (run / "history.jsonl").write_bytes(msgspec.json.Encoder().encode_lines(events))
    return load(run / "history.jsonl")


def call(link, start, end, request, response=""):
    caller, callee = link.split()
    kind = sum(request[:4].encode())
    return Exchange(
        caller=caller,
        callee=callee,
        connection=0,
        kind=kind,
        start=start * MS,
        end=end * MS,
        request=request,
        response=response,
    )


def told(run, operations, calls, cited, message="", *, kills=(), stop="kill", results=(), **more):
    (run / CALLS_FILE).write_bytes(msgspec.json.encode(StoredCalls(calls)))
    judged = {"counterexample": {"operations": cited, "explanation": message, **more}}
    history = history_of(run, operations, kills, stop=stop, results=results)
    return request_story(run, history, judged)


ORDERS = [
    ("order", 50, 100, 110),
    ("order", 51, 120, 130),
    ("refund", 50, 300, 310),
    ("order", 52, 400, 410),
    ("list", None, 950, 960),
]
CALLS = [
    call("worker db", 1, 2, "SELECT LIMIT 50"),
    call("worker queue", 3, 105, "BRPOP jobs", "job 50"),
    call("client api", 101, 109, "POST /orders/50"),
    call("api db", 102, 103, "UPDATE stock"),
    call("client api", 121, 129, "POST /orders/51"),
    call("api db", 122, 123, "UPDATE stock"),
    call("worker db", 200, 201, "SELECT LIMIT 50"),
    call("worker queue", 202, 203, "RPUSH done 49", "50"),
    call("worker db", 204, 205, "BEGIN"),
    call("worker db", 206, 207, "INSERT \x1b 50"),
    call("worker db", 208, 209, "COMMIT"),
    call("client api", 301, 309, "POST /refunds/50"),
    call("client api", 951, 959, "GET /all", "[50, 51]"),
]


@pytest.mark.parametrize(("cited", "message"), [([0, 4], ""), ([4], "order 50 is there twice")])
def test_a_story_has_no_calls_that_only_happen_to_contain_the_number(tmp_path, cited, message):
    story = told(tmp_path, ORDERS, CALLS, cited, message)
    texts = [row.text for row in story.rows]
    assert texts == ["POST /orders/50", "UPDATE stock", "BRPOP jobs", "INSERT \x1b 50", "COMMIT"]
    assert story.lines()[0] == "What happened to order 50:"
    assert all(line.isprintable() for line in story.lines())


def test_a_request_without_recorded_calls_says_so(tmp_path):
    assert told(tmp_path, ORDERS, CALLS, [3]).lines()[1:] == ["No recorded call concerns it."]


def test_no_request_is_guessed_from_an_amount(tmp_path):
    assert told(tmp_path, ORDERS, CALLS, [4], "50 items are missing") is None


def test_a_race_without_ids_shows_whose_calls_interleaved(tmp_path):
    calls = [
        call("client api", 1, 99, "POST /buy"),
        call("api db", 2, 3, "GET stock", "1"),
        call("api db", 4, 90, "SET stock 0"),
        call("client api", 21, 29, "POST /buy"),
        call("api db", 22, 23, "GET stock", "1"),
        call("api db", 24, 25, "SET stock 0"),
    ]
    calls[2].held = (4 * MS, 89 * MS)
    story = told(tmp_path, [("buy", None, 0, 100), ("buy", None, 20, 30)], calls, [0, 1])
    assert story.title == "What happened to buy (A) and buy (B), which overlapped"
    assert "".join(row.tag for row in story.rows) == "AABBBA"


@pytest.mark.parametrize(("caller", "start"), [("api", 122), ("worker", 200)])
@pytest.mark.parametrize("result", ["50", "ch_9", ""])
def test_a_surplus_effect_leads_to_the_request_that_caused_it(tmp_path, caller, start, result):
    calls = [
        call("client api", 101, 109, "POST /orders/50", "50"),
        call("client api", 121, 129, "POST /orders/51"),
        call(f"{caller} bank", start, start + 1, "CHARGE 51", result),
        call(f"{caller} bank", start + 2, start + 3, "CHARGE 51", "other"),
        call("client api", 951, 959, "GET /all", "[50, ch_9]"),
    ]
    calls[2].is_lost = True
    story = told(tmp_path, ORDERS, calls, [4], surplus=[result or "50"])
    assert [row.text for row in story.rows] == ["POST /orders/51", "CHARGE 51", "CHARGE 51"]
    assert [each.value for each in story.uncited] == [51]
    assert (f"ID {result}." if result else "traced no surplus ID") in story.remarks[0]
    assert told(tmp_path, ORDERS, calls[:2], [4], surplus=["50"]) is None


@pytest.mark.parametrize("was_cut", [True, False])
def test_a_surplus_id_in_a_call_is_not_blamed_on_an_unrelated_retry(tmp_path, was_cut):
    calls = [
        call("worker queue", 140, 141, "BRPOP jobs", "job 50"),
        call("worker bank", 150, 151, "CHARGE jo"),
        call("worker bank", 200, 201, "CHARGE 51"),
        call("worker bank", 202, 203, "CHARGE 51"),
    ]
    calls[0].is_lost, calls[2].is_lost = was_cut, True
    story = told(tmp_path, [*ORDERS[:2], *ORDERS[3:]], calls, [3], surplus=["jo"])
    if was_cut:
        assert story.title == "What happened to order 50"
        assert [row.text for row in story.rows] == ["BRPOP jobs", "CHARGE jo"]
    else:
        assert not story or not story.uncited


TAKES = [("take", None, 0, 10), ("take", None, 20, 40), ("take", None, 21, 41)]
TAKE_CALLS = [
    call("client api", 1, 9, "GET /id", "7"),
    call("client api", 22, 38, "GET /id", "7"),
    call("client api", 23, 39, "GET /id", "8"),
]


def test_equal_concurrent_requests_are_told_apart_by_their_results(tmp_path):
    story = told(tmp_path, TAKES, TAKE_CALLS, [0, 1], results=[7, 7, 8])
    assert [(row.tag, row.reply.text) for row in story.rows] == [("A", "7"), ("B", "7")]
    assert not story.remarks


def test_a_story_says_which_of_its_requests_it_cannot_show(tmp_path):
    story = told(tmp_path, TAKES, TAKE_CALLS, [0, 1])
    assert story.remarks == ["gong cannot tell which calls belong to B."]


def test_a_shortened_story_shows_each_of_its_requests(tmp_path):
    calls = [call("client api", 1, 2, "GET /a")]
    calls += [call("client api", 20 + n, 20 + n, f"{chr(97 + n)}set") for n in range(12)]
    story = told(tmp_path, TAKES[:2], calls, [0, 1])
    assert {row.tag for row in story.outline()[1]} == {"A", "B"}


def test_a_request_has_not_survived_a_shutdown_that_is_still_in_progress(tmp_path):
    calls = [
        call("worker queue", 140, 141, "BRPOP jobs", "job 50"),
        call("worker queue", 151, 152, "ACK 50"),
    ]
    stops = [("worker", 150), ("queue", 200)]
    story = told(tmp_path, ORDERS, calls, [0, 4], kills=stops, stop="terminate")
    assert [fault.nodes for fault in story.blamed] == [("worker",), ("queue",)]


def test_a_lost_effect_is_not_explained_as_a_duplicate(tmp_path):
    calls = [call("worker bank", time, time + 1, "LOCK 50") for time in (200, 300)]
    kills = [("worker", 250), ("bank", 310)]
    story = told(tmp_path, ORDERS, calls, [0, 4], kills=kills, anomaly="lost effect")
    assert story.blamed[0].nodes == ("bank",)
    assert not any(row.mark for row in story.rows)


def test_a_call_takes_one_row_of_a_narrow_terminal(tmp_path, monkeypatch):
    long = call("worker db", 200, 201, f"UPDATE {'x' * 40} WHERE id = 50", "y" * 40)
    story = told(tmp_path, ORDERS, [long], [0])
    fields = {"story": story.lines(), "layout": {"story_columns": story.columns()}}
    result = RunResult.of({"outcome": "failed", "counterexample": {}, **fields})
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setattr("sys.stdout.isatty", lambda: True)
    (row,) = (line for line in summary(result).splitlines() if "UPDATE" in line)
    assert "= 50 ⇒ yyy" in row


def test_endless_retries_stay_a_few_lines(tmp_path):
    retries = [call("worker bank", n, n, "PUT /charges/50") for n in range(500, 800)]
    story = told(tmp_path, ORDERS, [*CALLS[:-1], *retries], [0])
    assert len(story.lines()) <= 10
    assert story.omitted


@pytest.mark.parametrize(
    "text", ["12:17:01", "10.0.0.17", "2026-12-17", "$17", "a17", "170", "17/Dec/"]
)
def test_a_part_of_a_time_or_an_address_is_not_an_id(text):
    assert not pattern_for(["17"]).search(text)


@pytest.mark.parametrize(
    ("names", "count"), [("sabab", 1), ("sstaaaaab", 3), ("abab", 0), ("aa", 0)]
)
def test_the_set_up_is_what_the_load_never_returns_to(tmp_path, names, count):
    history = history_of(tmp_path, [(f, 1, 2 * n, 2 * n + 1) for n, f in enumerate(names)])
    assert len(set_up_of(history)) == count


def message(kind, body):
    return kind + (len(body) + 4).to_bytes(4) + body


def test_a_prepared_statement_is_shown_with_its_binary_parameters():
    reader = Reader()
    reader.read(STARTUP, b"")
    assert reader.read(message(b"p", b"hunter2\0"), b"")[0] == "login"
    reader.read(message(b"P", b"s1\0DELETE FROM t WHERE id = $1\0\0\0"), b"")
    bind = message(b"B", b"\0s1\0\0\1\0\1\0\1\0\0\0\2\0M")
    texts = reader.read(bind, message(b"C", b"DELETE 1\0"))
    assert texts == ("DELETE FROM t WHERE id = 77", "DELETE 1", "")


@pytest.mark.parametrize(
    "sent",
    [
        b"GET /a?api_key=hunter2 HTTP/1.1\r\nCookie: hunter2\r\n\r\n",
        b'POST /a HTTP/1.1\r\n\r\n{"password": "a hunter2", "db": "redis://:hunter2@x"}',
        b"*2\r\n$4\r\nAUTH\r\n$7\r\nhunter2\r\n",
        b"\x01\0\0\x05PLAIN\0\0\0\x0e\0guest\0hunter2",
        b'CONNECT {"user":"a","pass":"hunter2"}\r\n',
    ],
)
def test_credentials_are_not_stored(sent):
    assert "hunter2" not in str(Reader().read(sent, b""))


async def test_a_secret_of_the_shell_is_in_no_name_and_no_record(monkeypatch, tmp_path):
    monkeypatch.setenv("MY_SECRET", "hunter")
    calls = Calls(str)
    calls.journal = Journal()
    conversation = Conversation(calls, (0, 1), None)
    for sent, received in (b"GET hunter\r\n", b"+hunter\r\n"), (b"AUTH other\r\n", b":1\r\n"):
        await conversation.from_caller(sent, 0)
        await conversation.from_callee(received, 0)
    calls.journal.write(tmp_path, "ab")
    stored = f"{calls.seen} {(tmp_path / CALLS_FILE).read_text()}"
    assert "hunter" not in stored
    assert "other" not in stored
    assert '"response":"1"' in stored


@given(st.sampled_from([b"B", b"P", b"D", b"E"]), st.binary(max_size=30), st.integers(0, 35))
def test_damaged_messages_are_read_without_an_error(kind, body, length):
    reader, data = Reader(), message(kind, body)[:length]
    reader.read(STARTUP, b"")
    assert reader.read(data, data)[0]


@pytest.mark.parametrize(
    ("sent", "ids"),
    [
        (b'POST /a?token=%s HTTP/1.1\r\n\r\n{"id": "o-7"}', ["o-7"]),
        (b'POST /a HTTP/1.1\r\n\r\n{"id": "o-7", "password": "%s"}', ["o-7"]),
        (b"*2\r\n$4\r\nAUTH\r\n$7\r\n%s\r\n", []),
        (b"Q\0\0\0\x40INSERT INTO users (id, password) VALUES (7, '%s')\0", ["7"]),
    ],
)
def test_a_fault_at_a_call_stores_no_secret(sent, ids):
    assert public_ids(sent % b"hunter2", "") == ids
    assert len({Namer().name(sent % each) for each in (b"hunter2", b"swordfish")}) == 1


def test_the_name_of_a_call_does_not_depend_on_the_length_of_a_masked_value():
    assert len({Namer().name(b"GET /a?k=%s HTTP/1.1\r\n" % (b"*" * n)) for n in (6, 9)}) == 1


@pytest.mark.parametrize("times", [2, 3, 10])
def test_a_shortened_story_keeps_two_calls_of_a_duplicate(times):
    texts = ["POST /charges"] * times + [f"GET /{n}" for n in range(22 - times)]
    rows = [Row(style="call", at_s=0, source="a", target="b", text=text) for text in texts]
    lines = RequestStory(title="Order", rows=rows, ids=["7"], faults=(), remarks=()).lines()
    assert "of 22 events" in lines[0]
    assert sum("POST /charges" in line for line in lines) == 2


def test_calls_that_faults_hit_do_not_displace_the_duplicate(tmp_path):
    texts = ["GET 50", "GET 50", "CHARGE 50 first", "CHARGE 50 again"]
    calls = [call("worker queue", 135 + n, 136 + n, "LOCK 50") for n in range(2)]
    calls += [call("worker bank", 140 + n, 141 + n, text) for n, text in enumerate(texts)]
    for n in range(12):
        calls.append(call("worker db", 150 + n, 151 + n, f"{chr(97 + n)}set 50"))
        calls[-1].held = (calls[-1].start, calls[-1].end)
    lines = told(tmp_path, ORDERS, calls, [0, 4]).lines()
    assert "9 of 18 events" in lines[0]
    assert sum("CHARGE" in line for line in lines) == 2


def test_a_constant_in_the_calls_of_later_requests_is_not_the_id_of_the_first(tmp_path):
    orders = [("order", n, 100 + 20 * n, 110 + 20 * n) for n in range(3)]
    calls = []
    for _, n, start, end in orders:
        calls.append(call("client api", start + 1, end - 1, f"POST /orders/{n}"))
        calls.append(call("api db", start + 2, start + 3, f"INSERT ({n}, 0)"))
    story = told(tmp_path, orders, calls, [0])
    assert [row.text for row in story.rows] == ["POST /orders/0", "INSERT (0, 0)"]


def test_the_fault_between_two_effects_is_the_cause_of_a_duplicate(tmp_path):
    calls = [
        call("client api", 101, 109, "POST /orders/50"),
        call("worker db", 150, 151, "SELECT jobs", "(49) (50) (51)"),
        call("worker bank", 200, 201, "CHARGE 50"),
        call("worker bank", 300, 301, "CHARGE 50"),
    ]
    kills = [("api", 105), ("worker", 160), ("worker", 250), ("worker", 310)]
    story = told(tmp_path, ORDERS, calls, [0, 4], kills=kills)
    cause = cause_of(tmp_path, load(tmp_path / "history.jsonl"), {"outcome": "failed"}, story)
    assert cause == "Likely cause, at 0.150 s: kill on worker."
    rows = [row for row in story.outline()[1] if row.target]
    assert [row.mark for row in rows] == ["", "", "first time", "again"]
    assert rows[1].reply.text == "(50) …"


@pytest.mark.parametrize("stop", ["kill", "pause", "kill-caller", "pause-caller"])
@pytest.mark.parametrize(("at_ms", "is_blamed"), [(250, True), (310, False)])
def test_a_stop_in_a_batch_is_blamed_unless_it_follows_the_duplicate(
    tmp_path, stop, at_ms, is_blamed
):
    """The faults at calls come while the worker handles another job of its batch."""
    calls = [
        call("worker db", 150, 151, "SELECT jobs", "(49) (50)"),
        call("other bank", 200, 201, "CHARGE 50"),
        call("worker bank", 300, 301, "CHARGE 50"),
    ]
    kills = [("worker", at_ms)]
    story = told(
        tmp_path, ORDERS, calls, [0, 4], kills=kills, stop=stop, anomaly="duplicate effect"
    )
    assert [fault.start // MS for fault in story.blamed] == [at_ms] * is_blamed


@pytest.mark.parametrize(
    ("kills", "cited", "blamed_ms"),
    [
        ([("db", 200), ("db", 300)], [0, 4], [200, 300]),
        ([("db", 200, 1), ("db", 300, 0)], [0, 4], [200, 300]),
        ([("db", 200, 0), ("db", 300, 1)], [0, 4], [300, 200]),
        ([("db", 105), ("db", 111)], [0], [105]),
    ],
)
def test_the_first_crash_that_can_have_done_the_damage_is_blamed(tmp_path, kills, cited, blamed_ms):
    calls = [call("client db", 101, 109, "INSERT 50")]
    story = told(tmp_path, ORDERS, calls, cited, kills=kills)
    assert [fault.start // MS for fault in story.blamed] == blamed_ms


@pytest.mark.parametrize(("last", "blamed_ms"), [("get", [200]), ("flush", [200, 400])])
def test_a_read_of_null_is_not_a_mere_acknowledgement(tmp_path, last, blamed_ms):
    operations = [("put", 50, 100, 110), (last, None, 300, 310)]
    calls = [call("client db", 101, 109, "INSERT 50")]
    story = told(tmp_path, operations, calls, [0, 1], kills=[("db", 200), ("db", 400)])
    assert [fault.start // MS for fault in story.blamed] == blamed_ms


@pytest.mark.parametrize(
    ("at_ms", "expected"),
    [
        (150, "No fault had been injected yet."),
        (200, "Faults active at that time:\n  - kill on api"),
        (250, "No fault was active at that time. These faults came before: kill on api (1)."),
    ],
)
def test_a_broken_assertion_is_shown_with_the_faults_at_its_time(tmp_path, at_ms, expected):
    history = history_of(tmp_path, ORDERS, kills=[("api", 200), ("db", 300)])
    judged = {"outcome": "failed", "findings": [{"kind": "broken assertion", "time": at_ms * MS}]}
    assert cause_of(tmp_path, history, judged, None).startswith(expected)


def test_an_operation_that_never_recovers_is_shown_with_the_faults_at_its_first_failure(tmp_path):
    operations = [
        ("order", "lost", 100, 110),
        ("order", 50, 120, 130),
        ("order", "lost", 195, 210),
        ("refund", 50, 250, 260),
        ("order", "lost", 295, 310),
    ]
    history = history_of(tmp_path, operations, kills=[("db", 105), ("api", 200), ("db", 300)])
    judged = {"outcome": "failed", "findings": [{"kind": "no recovery", "subject": "order"}]}
    assert cause_of(tmp_path, history, judged, None).splitlines() == [
        "The failures of order at api began at 0.095 s.",
        "Faults active at that time:",
        "  - kill on api",
    ]


def test_the_story_has_the_kill_of_the_worker_that_held_the_job(tmp_path):
    calls = [
        call("client api", 10, 14, "POST job-7"),
        call("api queue", 11, 12, "PUSH job-7"),
        call("first queue", 20, 21, "TAKE job-7"),
        call("second queue", 700, 701, "TAKE job-7"),
    ]
    kills = [("api", 300), ("first", 400)]
    story = told(tmp_path, [("submit", "job-7", 9, 15)], calls, [0], kills=kills, results=[None])
    assert [str(fault) for fault in story.blamed] == ["kill on first"]


def orders_through_a_queue(run, numbers, kill, *, dropped, listed):
    """An order arrives every 40 ms. The worker charges it 5 ms after it has taken it."""
    orders, calls = [], []
    for n in numbers:
        at = 40 * n
        orders.append(("order", f"o-{n}", at, at + 4))
        calls += [
            call("client api", at + 1, at + 3, f"POST o-{n}"),
            call("worker queue", at + 5, at + 6, f"TAKE o-{n}"),
        ]
        if n not in dropped:
            calls.append(call("worker bank", at + 10, at + 11, f"CHARGE o-{n}"))
    results = [*[None] * len(orders), [f"o-{n}" for n in listed]]
    cited = [numbers.index(dropped[0]), len(orders)]
    orders.append(("list", None, 950, 960))
    return told(run, orders, calls, cited, kills=[kill], results=results, anomaly="lost effect")


@pytest.mark.parametrize(
    ("numbers", "dropped", "kill_ms", "is_blamed"),
    [
        ([1, 2, 3], [3], 128, True),
        ([1, 2, 3], [3], 600, False),
        ([3, 4], [3], 180, False),
        ([3, 4], [3, 4], 180, True),
        ([3], [3], 600, True),
    ],
    ids=["in hand", "overdue", "overtaken", "both in hand", "nothing to compare"],
)
def test_a_kill_is_not_blamed_for_an_order_that_was_dropped_before_it(
    tmp_path, numbers, dropped, kill_ms, is_blamed
):
    listed = [n for n in numbers if n not in dropped]
    kill = ("worker", kill_ms)
    story = orders_through_a_queue(tmp_path, numbers, kill, dropped=dropped, listed=listed)
    cause = cause_of(tmp_path, load(tmp_path / "history.jsonl"), {"outcome": "failed"}, story)
    assert (bool(story.blamed), "Likely cause" in (cause or "")) == (is_blamed, is_blamed)


@pytest.mark.parametrize(("listed", "is_blamed"), [(["o-2"], False), ([], True)])
def test_a_crash_that_a_later_order_has_survived_is_not_blamed(tmp_path, listed, is_blamed):
    orders = [("order", "o-1", 10, 14), ("order", "o-2", 50, 54), ("list", None, 950, 960)]
    calls = [call("client api", 11, 13, "POST o-1"), call("client api", 51, 53, "POST o-2")]
    more = {"kills": [("api", 300)], "results": [None, None, listed], "anomaly": "lost effect"}
    assert bool(told(tmp_path, orders, calls, [0, 2], **more).blamed) == is_blamed


@pytest.mark.parametrize("goodbye", [b"X\0\0\0\4", b"\1\0\0\0\1"])
def test_a_goodbye_is_no_unanswered_call(tmp_path, goodbye):
    journal = Journal()
    for sent in (STARTUP, goodbye):
        journal.add(Entry((0, 1), 0, Namer().name(sent), bytearray(sent)))
    journal.write(tmp_path, ["api", "db"])
    stored = read_calls(tmp_path)
    assert ([each.request for each in stored.calls], stored.is_complete) == (["login"], True)


def test_a_number_that_the_limit_has_cut_is_not_stored(tmp_path):
    journal, sent = Journal(), b"upload 71".rjust(SENT_BYTES_MAX + 1)[:SENT_BYTES_MAX]
    journal.add(Entry((0, 1), 0, Namer().name(sent), bytearray(sent), bytearray(b"stored 71")))
    journal.write(tmp_path, ["client", "api"])
    (stored,) = read_calls(tmp_path).calls
    assert (stored.request, stored.response) == ("upload", "stored 71")


def test_a_form_is_shown_without_its_boundaries_and_its_password():
    body, _ = _multipart({"password": "hunter"}, {"file": ("1011.txt", b"hello")})
    request = b"POST /up HTTP/1.1\r\n\r\n" + body
    assert Reader().read(request, b"")[0] == (
        'POST /up name="password" *** name="file"; filename="1011.txt" '
        "Content-Type: text/plain hello"
    )
    assert [each for each in public_ids(request, "") if "1011" not in each] == []


def test_a_retry_is_blamed_on_the_fault_that_has_delayed_it_and_not_on_a_later_one(tmp_path):
    operations = [("order", 50, 100, 320), ("list", None, 950, 960)]
    calls = [call("client api", at, at + 2, "POST /orders/50") for at in (300, 301)]
    kills = [("api", 110), ("api", 350)]
    story = told(tmp_path, operations, calls, [0, 1], kills=kills, anomaly=DUPLICATE)
    assert [each.start for each in story.blamed] == [110 * MS]
