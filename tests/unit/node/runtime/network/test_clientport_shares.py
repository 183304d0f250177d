"""The client port among many: one who asks for a lot leaves room for the others. Counted, not timed."""

import pytest
from trio.testing import MockClock, wait_all_tasks_blocked

from gong.node.core.interface import Propose, Refusal, Refused
from gong.node.runtime.network import replies
from gong.node.runtime.network.clientport import REFUSAL_PAUSE_S, SHARE
from gong.node.runtime.network.replies import FIRST_CREDIT
from gong.node.types import RequestNumber
from gong.node.wire.framing import frame
from gong.node.wire.messages import CLIENT_CODEC, FRAME_BYTES_MAX
from tests.support.node.inboxes import take_all
from tests.support.node.ports import CLIENT, command, executed, open_port, request


def requests(first: int, last: int) -> bytes:
    return b"".join(
        frame(CLIENT_CODEC.encode(request(number)), FRAME_BYTES_MAX)
        for number in range(first, last + 1)
    )


async def test_a_single_request_is_served_before_a_flood_is_fully_read(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(replies, "FIRST_CREDIT", 1024)
    flood = 10 * SHARE
    async with open_port() as port:
        greedy, modest = await port.connect(), await port.connect()
        await wait_all_tasks_blocked()
        await greedy.stream.send_all(requests(1, flood))
        await modest.stream.send_all(requests(1000, 1000))
        await wait_all_tasks_blocked()
        proposed = await take_all(port.inbox)
    assert len(proposed) == flood + 1
    assert proposed.index(Propose(command(1000))) <= 3 * SHARE


async def test_a_client_that_has_read_no_response_has_little_credit() -> None:
    """Each request may cost every replica a megabyte of work, whether or not somebody reads it."""
    async with open_port() as port:
        client = await port.connect()
        await client.stream.send_all(requests(1, 500))
        await wait_all_tasks_blocked()
        assert len(await take_all(port.inbox)) == FIRST_CREDIT
        for number in range(1, FIRST_CREDIT + 1):
            port.replies.answer(executed(number))
        port.replies.flush()
        await wait_all_tasks_blocked()
        assert len(await take_all(port.inbox)) == 2 * FIRST_CREDIT, "it grows as answers leave"


async def test_a_client_with_unread_responses_gets_no_more_credit(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(
        "gong.node.runtime.network.connection.sender", lambda _stream: lambda _data: 0
    )
    monkeypatch.setattr(replies, "FREE_BYTES", 0)
    async with open_port() as port:
        client = await port.connect()
        await client.stream.send_all(requests(1, 500))
        await wait_all_tasks_blocked()
        assert len(await take_all(port.inbox)) == FIRST_CREDIT
        for number in range(1, FIRST_CREDIT + 1):
            port.replies.answer(executed(number))
        await wait_all_tasks_blocked()
        assert len(await take_all(port.inbox)) == FIRST_CREDIT, "answered, and not more"


async def test_a_large_answer_earns_no_credit_though_the_system_takes_it_at_once(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("gong.node.runtime.network.connection.sender", lambda _stream: len)
    monkeypatch.setattr(replies, "FREE_BYTES", 0)
    async with open_port() as port:
        client = await port.connect()
        await port.ask(client, 1)
        port.replies.answer(executed(1))
        await client.stream.send_all(requests(2, 500))
        await wait_all_tasks_blocked()
        assert len(await take_all(port.inbox)) == FIRST_CREDIT


async def test_a_refused_client_also_waits_with_a_single_request(
    mock_clock: MockClock,
) -> None:
    async with open_port() as port:
        client = await port.connect()
        await port.ask(client, 1)
        port.replies.refuse(Refused(CLIENT, RequestNumber(1), Refusal.NOT_LEADER), None)
        await client.say(request(2))
        await wait_all_tasks_blocked()
        assert len(port.inbox) == 0
        mock_clock.jump(REFUSAL_PAUSE_S)
        assert await take_all(port.inbox) == [Propose(command(2))]
