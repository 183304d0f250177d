"""After healing, errors that never end are a failure, but stale connections and refusals are not."""

from itertools import chain, repeat
from random import Random
from types import SimpleNamespace

import pytest
import trio

import gong
from gong.harness.cluster.http_responses import HttpResponse
from gong.harness.run.checks.calls import rows_of_calls
from gong.harness.run.checks.recovery import check_recovery
from gong.harness.run.phases.answers import Answers
from gong.harness.run.phases.recovery import ApplicationRecovery, Recovery
from gong.harness.run.rows import findings_of
from gong.harness.workloads import play
from gong.harness.workloads.load import Answered, load_of
from gong.history import Info, Ok
from tests.support.harness.prepared import observed_with


async def states(*routes, before_faults=(), load=lambda _: gong.Request("order")):
    """Each route yields the statuses or the exceptions with which one client is answered."""
    recovery, answers = Recovery(), Answers(gong.Workload(load, invariants=[lambda _: ()]))

    def respond(route, status, *, has_faults=True):
        is_http = isinstance(status, int)
        error = gong.HttpError("", HttpResponse(status, {}, b"")) if is_http else status
        response = (Ok if status == 200 else Info)(process=0, f="order")
        answered = Answered(gong.Request("order"), response)
        answer = answers.of(answered.request, response, error)
        recovery.note(answered, answer, route=route, has_faults=has_faults)
        return response

    async def worker(request):
        await trio.sleep(0.01)
        return respond(request.client, next(routes[request.client]))

    for route in range(len(routes)):
        for status in (200, *before_faults):
            respond(route, status, has_faults=False)
    recovery.rest = load_of(load)
    await play(recovery.probes(trio.current_time(), 60), [worker] * len(routes), random=Random(0))
    return [each.state for each in recovery.unserved()]


@pytest.mark.medium
@pytest.mark.parametrize(
    ("answer", "found"),
    [
        (200, []),
        (500, ["broken"]),
        (ConnectionError(), ["broken"]),
        (409, ["untested"]),
        (429, ["untested"]),
        (RuntimeError("sold out"), ["unclear"]),
    ],
)
async def test_only_lasting_errors_show_that_it_has_not_recovered(autojump_clock, answer, found):
    assert await states(repeat(answer)) == found


async def test_each_connection_of_a_large_pool_may_fail_once(autojump_clock):
    assert await states(chain([500] * 100, repeat(200))) == []


async def test_refusals_during_a_slow_recovery_do_not_use_up_the_requests(autojump_clock):
    assert await states(chain([401] * 40, repeat(200))) == []


async def test_a_working_node_does_not_hide_a_broken_one(autojump_clock):
    assert await states(repeat(200), repeat(500)) == ["broken"]


async def test_errors_that_began_before_the_faults_are_no_failure_to_recover(autojump_clock):
    assert await states(repeat(500), before_faults=[500] * 5) == ["unclear"]


async def test_a_load_that_ends_proves_nothing(autojump_clock):
    assert await states(repeat(500), load=gong.Request("order")) == ["untested"]


@pytest.mark.medium
@pytest.mark.parametrize(("dead_s", "keys"), [(0, []), (5, []), (999, [(1,)])])
@pytest.mark.parametrize("answer", ["error", "refused"])
async def test_a_working_key_does_not_hide_a_dead_one(autojump_clock, answer, dead_s, keys):
    recovery, began = ApplicationRecovery(), trio.current_time()

    def respond(request, *, is_ok):
        answered = Answered(request, (Ok if is_ok else Info)(process=0, f="order"))
        recovery.note(answered, "served" if is_ok else answer, route=0, has_faults=True)
        return answered.response

    async def worker(request):
        await trio.sleep(0.01)
        return respond(request, is_ok=request.key != 1 or trio.current_time() - began > dead_s)

    for is_ok in (True, False):
        for key in range(4):
            respond(gong.Request("order", key), is_ok=is_ok)
    recovery.rest = load_of(lambda context: gong.Request("order", context.random.randrange(4)))
    await play(recovery.probes(began, 60), [worker], random=Random(0))
    assert [each.keys for each in recovery.unserved()] == keys


@pytest.mark.parametrize(
    ("answers", "found"),
    [
        (["served", "error", "error"], ["suspect"]),
        (["error", "error"], ["suspect"]),
        (["refused", "refused"], []),
    ],
)
async def test_a_dead_key_needs_no_fault_and_no_earlier_success(autojump_clock, answers, found):
    recovery = ApplicationRecovery()

    def respond(request, answer):
        answered = Answered(request, (Ok if answer == "served" else Info)(process=0, f="order"))
        recovery.note(answered, answer, route=0, has_faults=False)
        return answered.response

    async def worker(request):
        await trio.sleep(0.01)
        return respond(request, answers[-1] if request.key == 1 else "served")

    for answer in answers:
        respond(gong.Request("order", 1), answer)
    respond(gong.Request("order", 0), "served")
    assert recovery.has_failures == bool(found)
    recovery.rest = load_of(lambda context: gong.Request("order", context.random.randrange(2)))
    await play(recovery.probes(trio.current_time(), 60), [worker], random=Random(0))
    assert [each.state for each in recovery.unserved()] == found


async def test_a_failed_key_that_the_load_no_longer_uses_is_listed_as_untested(autojump_clock):
    recovery = ApplicationRecovery()

    async def worker(request, response=Ok):
        await trio.sleep(0.01)
        answered = Answered(request, response(process=0, f="order"))
        recovery.note(answered, "served" if response is Ok else "error", route=0, has_faults=True)
        return answered.response

    for response in (Ok, Info):
        await worker(gong.Request("order", "old"), response)
    recovery.rest = load_of(lambda _: gong.Request("order", "new"))
    await play(recovery.probes(trio.current_time(), 60), [worker], random=Random(0))
    observed = observed_with(unserved=[*recovery.unserved()])
    test = SimpleNamespace(own_workload=None)
    run = SimpleNamespace(observed=observed, test=test, history=None, verdict=None)
    run.timeline = SimpleNamespace(names=[])
    (finding,) = check_recovery(run)
    assert (finding.level.outcome, finding.untested) == ("passed", "the recovery of 1 key")


def test_a_search_names_the_calls_that_none_of_its_runs_has_hit():
    def rows(hits):
        call = {"caller": "api", "callee": "db", "seen": 1}
        for hit in hits:
            calls = [call | {"request": r, "tried": r == hit, "may_write": r < "d"} for r in "abcd"]
            yield from rows_of_calls({"calls": calls})

    (untried,) = findings_of(rows("ab"))
    assert untried.text.endswith("something:\n    api → db: c")
    assert [*findings_of(rows("abc"))] == []
