"""A fault at an interim response, or at a poll that found no work, does not test its call."""

import pytest

from gong.harness.cluster.calls.responses import Content, Polls
from gong.harness.cluster.calls.tracking import Calls, Conversation
from gong.harness.faults.coverage.calls import CallCoverage, at_empty_poll, point_of
from gong.harness.faults.moments.watch import Event
from gong.harness.faults.plan import Moment
from gong.harness.run.checks.calls import rows_of_calls
from gong.harness.run.rows import findings_of
from tests.support.harness.wire_messages import postgres, resp

SECOND = 10**9
OK = b"HTTP/1.1 200 OK\r\n"


def tags(*commands):
    return b"".join(postgres(b"C", each.encode() + b"\0") for each in commands)


def offered(*chunks):
    """Return the calls and the stops of responses. The caller and the callee take turns."""
    calls, stops = Calls(str), []
    conversation = Conversation(calls, (1, 2), None)
    with calls.offering(lambda stop: stops.append(stop) or False):
        for number, chunk in enumerate(chunks):
            note = conversation.note_response if number % 2 else conversation.note_request
            for part in chunk if isinstance(chunk, list) else [chunk]:
                note(part, number * SECOND, number * SECOND, may_hold=True)
    return calls, [each for each in stops if each.side == "response"]


@pytest.mark.parametrize(
    "interim",
    [
        b"HTTP/1.1 100 Continue\r\n\r\n",
        [b"HTTP/1.1 100 Continue\r\n", b"\r\n"],
        b"HTTP/1.1 103 Early Hints\r\nLink: </a>\r\n\r\nHTTP/1.1 100 Continue\r\n\r\n",
        [],  # the caller stops waiting for it
    ],
)
def test_an_http_request_lasts_until_its_final_response(interim):
    head = b"POST /charges HTTP/1.1\r\nExpect: 100-continue\r\n\r\n"
    calls, stops = offered(head, interim, b'{"id": 7}', OK)
    assert [(bytes(each.request.sent), each.held) for each in stops] == [(head + b'{"id": 7}', OK)]
    assert len(calls.seen) == 1


def test_a_switch_of_protocols_is_a_final_response():
    assert offered(b"GET /chat HTTP/1.1\r\n\r\n", b"HTTP/1.1 101 Switching\r\n\r\n")[1]


@pytest.mark.parametrize(
    ("words", "response", "content"),
    [
        ("LPOP jobs", b"$-1\r\n", Content.NOTHING),
        ("XREADGROUP GROUP", b"*1\r\n*0\r\n", Content.NOTHING),
        ("LPOP jobs", b"$1\r\n0\r\n", Content.SOMETHING),
        ("LPOP jobs", b"-LOADING\r\n", Content.UNCLEAR),
        ("DELETE FROM jobs", tags("BEGIN", "DELETE 0", "COMMIT"), Content.NOTHING),
        ("INSERT INTO jobs", tags("INSERT 0 1"), Content.SOMETHING),
        ("UPDATE jobs", tags("UPDATE 10"), Content.SOMETHING),
        ("UPDATE jobs", tags("UPDATE 0", "COMMIT"), Content.SOMETHING),
        ("SELECT id FROM charges", tags("SELECT 0"), Content.UNCLEAR),
        ("basic.get jobs", b"\1\0\1\0\0\0\5\0\x3c\0\x48\0\xce", Content.NOTHING),
        ("POST /jobs/next", OK + b'\r\n{"jobs": [], "more": false}', Content.NOTHING),
        ("POST /jobs/next", OK + b"Content-Length: 4\r\n\r\n", Content.NOTHING),
        ("POST /jobs/next", OK + b'\r\n{"jobs": [7]}', Content.SOMETHING),
        ("POST /charges", b"HTTP/1.1 204 No Content\r\n\r\n", Content.UNCLEAR),
    ],
)
def test_a_response_shows_whether_a_poll_has_found_work(words, response, content):
    assert Polls().content_of(words, b"request", response) is content


def test_a_request_that_is_repeated_in_vain_is_a_poll_whatever_its_name():
    polls, requests = Polls(), [b"run 1798761600.1", b"run 1798761600.2", b"run 7"]
    found = [polls.content_of("EVALSHA #", each, b"$-1\r\n") for each in requests]
    assert found == [Content.UNCLEAR, Content.NOTHING, Content.UNCLEAR]


def test_a_step_that_hit_a_poll_with_work_lets_the_empty_ones_pass():
    poll = resp("LPOP", "jobs")
    _, stops = offered(poll, b"$-1\r\n", poll, b"$1\r\n7\r\n")
    assert [each.is_poll_with_work for each in stops] == [False, True]
    moment = Moment("response", skips_empty=True)
    assert [Event("response", 1, "", each).is_at(moment) for each in stops] == [False, True]


def test_a_fault_at_an_empty_poll_counts_only_until_the_poll_finds_work():
    poll, coverage = resp("LPOP", "jobs"), CallCoverage()
    calls, _ = offered(poll, b"$-1\r\n")
    (call,) = calls.seen
    coverage.tried[point_of(at_empty_poll("lose-response"), call)] += 1
    coverage.learn(calls.seen, {}, calls.contents)
    assert coverage.tries(point_of("lose-response", call)) == 1
    (untried,) = findings_of(rows_of_calls(coverage.as_json()))
    assert '"LPOP jobs" (no fault lost a response' in untried.text
    coverage.learn(calls.seen, {}, offered(poll, b"$-1\r\n", poll, b"$1\r\n7\r\n")[0].contents)
    assert coverage.tries(point_of("lose-response", call)) == 0
    coverage.lost[call] += 1
    assert [*findings_of(rows_of_calls(coverage.as_json()))] == []


def test_no_fault_learns_or_holds_the_calls_of_gongs_own_reads():
    order, listing = b"POST /orders HTTP/1.1\r\n\r\n", b"GET /charges HTTP/1.1\r\n\r\n"
    calls, _ = offered(order)
    with calls.ignoring_new(), calls.offering(lambda _: True):
        holds = [
            Conversation(calls, (1, 2), None).note_request(each, 0, 0, may_hold=True)
            for each in (order, listing)
        ]
    assert ([*map(bool, holds)], [*calls.seen.values()]) == ([True, False], [2])
