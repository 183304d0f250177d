"""What operators ask a replica: copies of its state are whole, of one moment, and few."""

from hashlib import sha256

import pytest
from trio.testing import MockClock

from gong.node.runtime.network import admin_requests as inquiries
from gong.node.runtime.network.admin_requests import COPIES_MAX, IDLE_S, Copy
from gong.node.state_machine.kv import KeyValueStore
from gong.node.state_machine.sessions import SessionedStateMachine
from gong.node.types import OPEN_SESSION, ClientId, Command, RequestNumber
from gong.node.wire.kv import Put, encode_operation
from gong.node.wire.messages import CopyReply


def machine_with(count: int) -> SessionedStateMachine:
    machine = SessionedStateMachine(KeyValueStore())
    opened = Command(ClientId(1), OPEN_SESSION, RequestNumber(0), b"")
    machine.execute_slot(1, (opened,))
    for number in range(1, count + 1):
        put(machine, number, "x" * 1000)
    return machine


def put(machine: SessionedStateMachine, number: int, value: str) -> None:
    session = ClientId(1 << 20)
    body = encode_operation(Put(f"key {number}", value))
    command = Command(session, RequestNumber(number), RequestNumber(number - 1), body)
    machine.execute_slot(machine.executed_upto + 1, (command,))


def parts(copy: Copy) -> list[CopyReply]:
    found = [copy.part(0)]
    while not found[-1].digest:
        found.append(copy.part(len(found)))
    return found


async def test_a_copy_is_the_state_of_one_moment_whatever_is_written_meanwhile() -> None:
    machine = machine_with(300)
    expected = b"".join(machine.copy_application())
    copy = Copy(machine)
    first = copy.part(0)
    assert copy.part(0) is first, "the last part may be asked for again"
    put(machine, 301, "later")
    rest: list[CopyReply] = []
    while not rest or not rest[-1].digest:
        rest.append(copy.part(len(rest) + 1))
    found = [first, *rest]
    assert len(found) > 3, "in several parts"
    assert b"".join(reply.piece for reply in found) == expected
    assert {reply.slot for reply in found} == {301}
    assert found[-1].digest == sha256(expected).digest()
    assert copy.part(len(found)).problem, "nothing comes behind the end"
    assert copy.part(1).problem, "what is gone is gone"


async def test_an_empty_state_is_one_last_part() -> None:
    (only,) = parts(Copy(SessionedStateMachine(KeyValueStore())))
    assert (only.slot, only.piece, only.digest) == (0, b"", sha256().digest())


async def test_concurrent_copies_are_limited_and_an_idle_reader_frees_its_slot(
    autojump_clock: MockClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked = object.__new__(inquiries.Inquiries)
    asked._machine, asked._copies = machine_with(1), {}
    for connection in range(COPIES_MAX):
        assert not asked._copy(0, connection).problem
    assert "already" in asked._copy(0, "another").problem
    assert not asked._copy(0, 0).problem, "whoever has one may begin anew"
    asked.forget(0)
    assert not asked._copy(0, "another").problem
    autojump_clock.jump(IDLE_S + 1)
    assert not asked._copy(0, "yet another").problem
    assert "no copy is in progress" in asked._copy(1, 1).problem
