"""Final reads that never stop changing hide no violation, and a long backlog is not taken for one."""

from datetime import UTC, datetime

import pytest
import trio
from msgspec.structs import replace

import gong
from gong.harness.run.checks.invariants import Unconfirmed, check_invariants
from gong.harness.run.phases.quiet import Patience, patience_for, wait_quiet
from gong.harness.run.result import RunResult
from gong.harness.run.topology import REPLICAS
from gong.harness.search.tally import Tally
from gong.history.history import history_of
from tests.support.harness.effects import events_of

ORDERS = events_of([(number, "ok") for number in range(100)])
PATIENCE = Patience(holds_s=10, broken_s=100, drain_limit_s=200, advances_s=(3600,))


def last_read(history):
    return history.operations[-1]


def no_duplicates(history):
    if len({*last_read(history).output}) < len(last_read(history).output):
        yield last_read(history), "a job ran twice"


def each_is_charged(history):
    for order in history.operations[:100]:
        if order.value not in last_read(history).output:
            yield order, "it was not charged"


def all_are_charged(history):
    return len(last_read(history).output) >= 100


def none_is_pending(history):
    return not last_read(history).output


def periodic(seconds):
    return [*range(1000, 1000 + int(seconds))]


def backlog(seconds):
    return [*range(min(int(seconds) // 5, 100))]


OTHER_SOURCES = gong.exactly_once("order", "charges", other_sources=True)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("invariant", "rows", "expected"),
    [
        (no_duplicates, lambda s, _: [1, 1, *periodic(s)], gong.Invalid),
        (each_is_charged, lambda s, _: [*range(99), *periodic(s)], gong.Invalid),
        (OTHER_SOURCES, lambda s, _: [*range(99), *periodic(s)], gong.Invalid),
        (each_is_charged, lambda s, _: backlog(s), Unconfirmed),
        (OTHER_SOURCES, lambda s, _: backlog(s), Unconfirmed),
        (all_are_charged, lambda s, _: backlog(s), Unconfirmed),
        (none_is_pending, lambda s, _: [*range(len(backlog(s)), 100)], Unconfirmed),
        (each_is_charged, lambda s, late: [*range(100)] if late else periodic(s), gong.Valid),
    ],
)
async def test_only_a_complaint_that_no_backlog_explains_fails_the_run(
    autojump_clock, monkeypatch, invariant, rows, expected
):
    async def in_place(function, **_):  # the clock would jump while a thread runs
        return function()

    async def read():
        return events_of([], rows(trio.current_time(), advances))

    def recorded(events):
        return history_of(enumerate(events, start=1), source=None, format="gong", warnings=())

    advances = []
    monkeypatch.setattr(trio.to_thread, "run_sync", in_place)
    workload = gong.Workload(gong.Request("order"), invariants=invariant)
    quiet, _ = await wait_quiet(
        read, ORDERS, workload, PATIENCE, advances.append, initial_reads=events_of([], [])
    )
    history = recorded(events_of([(n, "ok") for n in range(100)], (await read())[-1].value))
    verdict = check_invariants(history, [invariant], 10, quiet)
    assert isinstance(verdict, expected)
    if expected is Unconfirmed:
        assert verdict.reason.startswith(f"the invariant {invariant.__name__} is broken (")


def each_order_has_a_charge(history):
    orders, charges = (each.output for each in history.operations[-2:])
    return {*orders} <= {*charges}


AT_MOST_ONCE = gong.at_most_once("order", "charges", other_sources=True)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("invariant", "rows", "expected", "waits_s"),
    [
        (no_duplicates, periodic, gong.Valid, (30, 70)),
        (OTHER_SOURCES, lambda s: [*range(100), *periodic(s)], gong.Valid, (30, 70)),
        (no_duplicates, lambda s: [1, 1, *periodic(s)], gong.Invalid, (30, 35)),
        (each_is_charged, lambda s: [*range(99), *periodic(s)], gong.Invalid, (30, 35)),
        (OTHER_SOURCES, lambda s: [*range(99), *periodic(s)], gong.Invalid, (30, 35)),
        (AT_MOST_ONCE, lambda s: [0, *backlog(s)[1:], *periodic(s)], gong.Valid, (500, 600)),
        (each_is_charged, lambda s: [*backlog(s), *periodic(s)], gong.Valid, (500, 600)),
        (all_are_charged, lambda s: [*range(min(int(s), 100))], gong.Valid, (100, 120)),
        (each_order_has_a_charge, lambda s: [*range(min(int(s), 100))], gong.Valid, (100, 120)),
    ],
)
async def test_with_a_stated_settling_time_only_a_backlog_prolongs_the_wait(
    autojump_clock, monkeypatch, *, invariant, rows, expected, waits_s
):
    async def in_place(function, **_):
        return function()

    def reads(orders, charges):
        invocation, response = events_of([], orders)
        listed = [replace(invocation, f="orders"), replace(response, f="orders")]
        return [*listed, *events_of([], charges)]

    async def read():
        return reads([*range(100)], rows(trio.current_time()))

    async def probe():
        probes.append(trio.current_time())
        return True

    probes = []
    monkeypatch.setattr(trio.to_thread, "run_sync", in_place)
    monkeypatch.setattr("gong.harness.run.phases.quiet.stated_settle_s", lambda _: 2.0)
    quiet, _ = await wait_quiet(
        read,
        ORDERS,
        gong.Workload(gong.Request("order"), invariants=invariant),
        patience_for(None, REPLICAS, is_virtual=True),
        None,
        when_idle=probe,
        initial_reads=reads([], []),
    )
    events = enumerate([*ORDERS, *await read()], start=1)
    history = history_of(events, source=None, format="gong", warnings=(), ranked_by_time=False)
    assert isinstance(check_invariants(history, [invariant], 10, quiet), expected)
    assert waits_s[0] <= quiet.waited_s <= waits_s[1]
    assert len(probes) == (expected is gong.Valid)


def test_one_run_with_a_broken_invariant_keeps_a_search_from_passing():
    found = {"level": "inconclusive", "kind": "unconfirmed violation"}
    broken = RunResult.of({"outcome": "undecided", "ok": 9, "findings": [found]})
    tally = Tally(first_seed=0, limit_s=1)
    others = [RunResult(outcome=each, ok=9) for each in ("undecided", *["passed"] * 5)]
    removed = [each for result in (broken, *others) for each in tally.add(result)]
    assert tally.deciding_run() is broken
    assert broken not in removed


@pytest.mark.parametrize(
    "stamp",
    [float, lambda s: int(s * 1000), lambda s: datetime.fromtimestamp(s, UTC).isoformat()],
    ids=["s", "ms", "text"],
)
async def test_a_timestamp_in_a_read_is_no_sign_of_work(autojump_clock, monkeypatch, stamp):
    async def in_place(function, **_):
        return function()

    async def read():
        return events_of([], [{"at": stamp(datetime.now(UTC).timestamp() + trio.current_time())}])

    monkeypatch.setattr(trio.to_thread, "run_sync", in_place)
    workload = gong.Workload(gong.Request("order"), invariants=all_are_charged)
    quiet, _ = await wait_quiet(read, ORDERS, workload, PATIENCE, lambda _: None)
    assert quiet.ending == "quiet"
