"""The client port: requests in, and each answer to whoever asked last."""

import dataclasses

import pytest
import trio
from trio.testing import wait_all_tasks_blocked

from gong.node.core.interface import Read, Refusal, Refused, Transfer, Withdraw
from gong.node.runtime.network.replies import HALF_MIN
from gong.node.runtime.ticker import clock_ns
from gong.node.types import OPEN_SESSION, ClientId, Query, ReplicaId, ReplicaInfo, RequestNumber
from gong.node.wire.messages import (
    NO_SPACE,
    AddRequest,
    ChangeReply,
    ClientHello,
    Goodbye,
    Interrupted,
    NotExecuted,
    Opened,
    Overloaded,
    RemoveRequest,
    StatusRequest,
    TransferReply,
    TransferRequest,
)
from tests.support.node.inboxes import take_all
from tests.support.node.ports import (
    CLIENT,
    ONE,
    STATUS,
    TWO,
    executed,
    open_port,
    request,
)


async def test_a_request_becomes_a_proposal_and_its_answer_comes_back() -> None:
    async with open_port() as port:
        client = await port.connect()
        await port.ask(client, 1)
        port.replies.answer(executed(1))
        port.replies.flush()
        assert await client.hear() == executed(1)


@pytest.mark.parametrize(("asked", "early"), [(2 * HALF_MIN, HALF_MIN), (2 * HALF_MIN - 1, 0)])
async def test_half_of_many_answers_leave_while_the_rest_is_executed(
    asked: int, early: int
) -> None:
    async with open_port() as port:
        client = await port.connect()
        numbers = range(1, asked + 1)
        for number in numbers:
            await port.ask(client, number)
        heard: list[object] = []

        async def listen() -> None:
            for _ in numbers:
                heard.append(await client.hear())  # noqa: PERF401 - looked at meanwhile

        async with trio.open_nursery() as nursery:
            nursery.start_soon(listen)
            for number in numbers[:-1]:
                port.replies.answer(executed(number))
                await wait_all_tasks_blocked()
            assert len(heard) == early
            port.replies.answer(executed(asked))
        assert heard == [executed(number) for number in numbers]


async def test_a_query_becomes_a_read_and_its_answer_comes_back() -> None:
    async with open_port() as port:
        client = await port.connect()
        query = Query(CLIENT, RequestNumber(3), b"what?")
        before = clock_ns()
        await client.say(query)
        (read,) = await take_all(port.inbox)
        assert read == Read(query, read.clock)
        assert read.clock >= before, "a lease must hold when the query is here"
        port.replies.answer(executed(3))
        port.replies.flush()
        assert await client.hear() == executed(3)


@pytest.mark.parametrize("role", ["leader", "equal"])
async def test_while_the_disk_is_full_requests_are_refused_and_queries_answered(role: str) -> None:
    async with open_port(status=dataclasses.replace(STATUS, role=role)) as port:
        client = await port.connect()
        port.port.has_space = lambda: False
        for number in (1, 2):
            await client.say(request(number))
            refused = await client.hear()
            assert isinstance(refused, Overloaded)
            assert refused.reason.startswith(NO_SPACE)
        assert await take_all(port.inbox) == [Transfer(None)], "once: there may be none elsewhere"
        await client.say(Query(CLIENT, RequestNumber(3), b"what?"))
        (read,) = await take_all(port.inbox)
        assert isinstance(read, Read)


@pytest.mark.parametrize("role", ["follower", "candidate"])
async def test_a_non_leader_redirects_to_the_leader_even_if_its_disk_is_full(
    role: str,
) -> None:
    async with open_port(status=dataclasses.replace(STATUS, role=role)) as port:
        client = await port.connect()
        port.port.has_space = lambda: False
        await port.ask(client, 1)
        port.replies.refuse(Refused(CLIENT, RequestNumber(1), Refusal.NOT_LEADER), TWO)
        port.replies.flush()
        refused = await client.hear()
        assert isinstance(refused, NotExecuted)
        assert refused.leader_address == "two:2"


@pytest.mark.parametrize(
    ("role", "leader", "to", "problem"),
    [
        ("leader", ONE, TWO, ""),
        ("leader", ONE, ReplicaId(9), "9 is not a replica of this cluster"),
        ("follower", TWO, ONE, "replica 1 does not lead: replica 2 does"),
        ("candidate", None, ONE, "replica 1 does not lead: nobody does"),
    ],
)
async def test_a_leader_receives_a_leadership_transfer_request(
    role: str, leader: ReplicaId | None, to: ReplicaId, problem: str
) -> None:
    status = dataclasses.replace(STATUS, role=role, leader=leader)
    async with open_port(status=status) as port:
        client = await port.connect()
        await client.say(TransferRequest(to))
        assert await client.hear() == TransferReply(problem)
        if not problem:
            assert await take_all(port.inbox) == [Transfer(to)]


@pytest.mark.parametrize(
    ("message", "problem"),
    [
        (AddRequest(ReplicaInfo(ReplicaId(0), "p:1", "c:1")), "0 is not a valid replica id"),
        (AddRequest(ReplicaInfo(ReplicaId(4), "p", "c:1")), "'p' is not HOST:PORT"),
        (AddRequest(ReplicaInfo(ReplicaId(4), "p:1", "c:0")), "'c:0' is not HOST:PORT"),
        (AddRequest(ReplicaInfo(ReplicaId(4), "p:1", "c:1")), "no: Add"),
        (RemoveRequest(TWO), "no: Remove"),
    ],
)
async def test_a_change_of_members_that_makes_no_sense_does_not_reach_the_core(
    message: AddRequest | RemoveRequest, problem: str
) -> None:
    async with open_port() as port:
        client = await port.connect()
        await client.say(message)
        reply = await client.hear()
        assert isinstance(reply, ChangeReply)
        assert problem in reply.problem
        assert len(port.changes) == problem.startswith("no: ")


async def test_opening_a_session_is_answered_as_request_zero() -> None:
    async with open_port() as port:
        client = await port.connect()
        await port.ask(client, OPEN_SESSION)
        port.replies.answer(Opened(CLIENT, ClientId(4711)))
        port.replies.flush()
        assert await client.hear() == Opened(CLIENT, ClientId(4711))


async def test_an_answer_goes_to_the_connection_that_asked_last() -> None:
    """A client that asks again elsewhere, or here again, no longer listens where it was."""
    async with open_port() as port:
        old, new = await port.connect(), await port.connect()
        await port.ask(old, 1)
        await new.say(request(1))
        await wait_all_tasks_blocked()
        port.replies.answer(executed(1))
        port.replies.flush()
        assert await new.hear() == executed(1)
        await old.say(StatusRequest())
        assert await old.hear() == STATUS, "and nothing before it"


async def test_when_the_older_connection_closes_the_newer_one_still_gets_the_answer() -> None:
    async with open_port() as port:
        old, new = await port.connect(), await port.connect()
        await port.ask(old, 1)
        await new.say(request(1))
        await wait_all_tasks_blocked()
        await old.stream.aclose()
        await wait_all_tasks_blocked()
        assert port.counters.ended == {"client: closed": 1}
        port.replies.answer(executed(1))
        port.replies.flush()
        assert await new.hear() == executed(1)


async def test_requests_of_a_closed_connection_are_withdrawn() -> None:
    """But for what is waited for elsewhere by now."""
    async with open_port() as port:
        old, new = await port.connect(), await port.connect()
        for number in (1, 2, 3, 4):
            await port.ask(old, number)
        await new.say(request(2))
        await wait_all_tasks_blocked()
        port.replies.answer(executed(3))
        await old.stream.aclose()
        assert await take_all(port.inbox) == [
            Withdraw(((CLIENT, RequestNumber(1)), (CLIENT, RequestNumber(4))))
        ]
        port.replies.refuse(Refused(CLIENT, RequestNumber(1), Refusal.WITHDRAWN), ONE)
        assert len(port.replies) == 2, "4 may have a slot already"


async def test_a_response_without_a_waiting_client_is_dropped() -> None:
    async with open_port() as port:
        gone, other = await port.connect(), await port.connect()
        await port.ask(gone, 1)
        await port.ask(other, 3)
        await gone.stream.aclose()
        await wait_all_tasks_blocked()
        assert (len(port.replies), port.replies.bytes) == (2, 2 * len(request(1).body))
        port.replies.answer(executed(1))  # its connection has closed
        port.replies.answer(executed(2))  # it was never requested
        port.replies.flush()
        assert (len(port.replies), port.replies.bytes) == (1, len(request(3).body))
        port.replies.interrupt_all(None)
        port.replies.flush()
        # The session's other connection receives neither of the dropped responses.
        assert await other.hear() == Interrupted(CLIENT, RequestNumber(3), None, None)
        assert (len(port.replies), port.replies.bytes) == (0, 0)


async def test_a_refusal_names_the_reason_and_the_leader() -> None:
    async with open_port() as port:
        client = await port.connect()
        await port.ask(client, 1)
        await port.ask(client, 2)
        port.replies.refuse(Refused(CLIENT, RequestNumber(1), Refusal.NOT_LEADER), TWO)
        port.replies.refuse(Refused(CLIENT, RequestNumber(2), Refusal.OVERLOADED), None)
        port.replies.flush()
        assert await client.hear() == NotExecuted(
            CLIENT, RequestNumber(1), "not-leader", TWO, "two:2"
        )
        assert await client.hear() == Overloaded(
            CLIENT, RequestNumber(2), "the leader has too many pending requests"
        )


async def test_losing_leadership_interrupts_each_waiting_request_once() -> None:
    async with open_port() as port:
        first, second = await port.connect(), await port.connect()
        await port.ask(first, 1)
        await port.ask(second, 2)
        port.replies.interrupt_all(TWO)
        port.replies.flush()
        assert await first.hear() == Interrupted(CLIENT, RequestNumber(1), TWO, "two:2")
        assert await second.hear() == Interrupted(CLIENT, RequestNumber(2), TWO, "two:2")
        port.replies.interrupt_all(TWO)
        port.replies.flush()
        await first.say(StatusRequest())
        assert await first.hear() == STATUS


async def test_a_client_of_any_cluster_may_ask_for_the_status() -> None:
    async with open_port() as port:
        client = await port.connect(cluster="")
        await client.say(StatusRequest())
        assert await client.hear() == STATUS


@pytest.mark.parametrize(
    ("message", "reason"),
    [
        (executed(1), "a client may not send Executed"),
        (ClientHello("test"), "a client may not send ClientHello"),
    ],
    ids=["an answer", "a second hello"],
)
async def test_a_client_that_violates_the_protocol_gets_an_error_and_is_disconnected(
    message: object, reason: str
) -> None:
    async with open_port() as port:
        good, bad = await port.connect(), await port.connect()
        await port.ask(good, 1)
        await bad.say(message)
        goodbye = await bad.hear()
        assert isinstance(goodbye, Goodbye)
        assert reason in goodbye.reason
        assert await bad.hear() is None
        port.replies.answer(executed(1))
        port.replies.flush()
        assert await good.hear() == executed(1)
