"""Reading for many in one task: each gets its own bytes, its own end and its own errors."""

import os
import select
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack, asynccontextmanager

import pytest
import trio
from trio.testing import wait_all_tasks_blocked

from gong.node.readers import CHUNK_BYTES, HAS_EPOLL, ROUNDS_MAX, Readers, Take


@pytest.fixture(params=["epoll", "each by itself"])
def has_epoll(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> bool:
    """Both ways. The second is that of other systems."""
    if request.param == "each by itself":
        monkeypatch.setattr("gong.node.readers.HAS_EPOLL", False)
        return False
    if not HAS_EPOLL:
        pytest.skip("this system has no epoll")
    return True


def once(taken: list[bytes]) -> Take:
    """Takes one chunk."""

    def take(data: bytes) -> bool:
        taken.append(data)
        return False

    return take


@asynccontextmanager
async def connected() -> AsyncIterator[tuple[trio.SocketStream, trio.SocketStream]]:
    near, far = trio.socket.socketpair()
    async with trio.SocketStream(near) as one, trio.SocketStream(far) as other:
        yield one, other


async def test_each_reader_takes_its_data_until_it_is_done_or_reaches_eof(
    has_epoll: bool,
) -> None:
    readers = Readers()
    taken: list[tuple[int, bytes]] = []
    ends: dict[int, bool] = {}

    async def read(number: int, stream: trio.SocketStream) -> None:
        def take(data: bytes) -> bool:
            taken.append((number, data))
            return data != b"enough"

        ends[number] = await readers.read(stream, take)

    async with AsyncExitStack() as stack:
        await stack.enter_async_context(readers.open())
        streams = [await stack.enter_async_context(connected()) for _ in range(3)]
        nursery = await stack.enter_async_context(trio.open_nursery())
        for number, (near, _) in enumerate(streams):
            nursery.start_soon(read, number, near)
        for data in (b"a", b"b", b"enough"):
            for number in (0, 2):
                await streams[number][1].send_all(data)
                await wait_all_tasks_blocked(0.01)
        assert ends == {0: True, 2: True}
        await streams[1][1].send_all(b"last")
        await streams[1][1].aclose()
    assert taken == [
        *((number, data) for data in (b"a", b"b", b"enough") for number in (0, 2)),
        (1, b"last"),
    ]
    assert ends[1] is False


@pytest.mark.skipif(not HAS_EPOLL, reason="this system has no epoll")
async def test_a_spurious_wakeup_does_not_end_the_read() -> None:
    readers, taken = Readers(), []
    async with readers.open(), connected() as (near, far), trio.open_nursery() as nursery:
        nursery.start_soon(readers.read, near, once(taken))
        await wait_all_tasks_blocked()
        readers._read_all([(near.socket.fileno(), select.EPOLLIN)])
        await far.send_all(b"later")
    assert taken == [b"later"]


async def test_data_that_arrives_together_is_read_between_the_before_and_after_hooks() -> None:
    if not HAS_EPOLL:
        pytest.skip("this system has no epoll")
    readers = Readers()
    diary: list[bytes] = []

    def after(_may_wait: bool) -> bool:
        diary.append(b"after")
        return False

    async with connected() as (one, other), connected() as (two, another):
        for stream, data in ((other, b"x"), (another, b"y")):
            await stream.send_all(data)
        async with (
            readers.open(lambda: diary.append(b"before"), after),
            trio.open_nursery() as nursery,
        ):
            # Registered before the one task can look.
            for stream in (one, two):
                nursery.start_soon(readers.read, stream, once(diary))
    assert diary[0] == b"before"
    assert sorted(diary[1:-1]) == [b"x", b"y"]
    assert diary[-1] == b"after"


async def read_three(is_welcome: Callable[[int], bool]) -> list[str]:
    """One byte comes, another one when that is read, a third when nobody waits: what is called when."""
    diary: list[str] = []
    readers = Readers()
    async with connected() as (near, far):

        def take(data: bytes) -> bool:
            diary.append(data.decode())
            if data == b"1":
                os.write(far.socket.fileno(), b"2")
            return len(diary) < 100 and data != b"3"

        def after(may_wait: bool) -> bool:
            diary.append("may wait" if may_wait else "may not wait")
            return may_wait and is_welcome(len(diary))

        async with readers.open(after=after), trio.open_nursery() as nursery:
            nursery.start_soon(readers.read, near, take)
            await wait_all_tasks_blocked()
            await far.send_all(b"1")
            await wait_all_tasks_blocked(0.05)
            await far.send_all(b"3")
    return diary


async def test_awaited_input_is_read_in_rounds_until_no_more_arrives(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    if not HAS_EPOLL:
        pytest.skip("this system has no epoll")
    monkeypatch.setattr("gong.node.readers.BATCH_WAIT_S", 60.0)
    diary = await read_three(lambda _: True)
    assert diary[:5] == ["1", "may wait", "2", "may wait", "may not wait"]
    diary = await read_three(lambda length: length < 4)
    assert diary[:4] == ["1", "may wait", "2", "may wait"]
    assert "may not wait" not in diary[:5]


async def test_a_limited_number_of_small_reads_share_one_after_hook() -> None:
    if not HAS_EPOLL:
        pytest.skip("this system has no epoll")
    diary: list[str] = []
    readers = Readers()
    async with connected() as (near, far):

        def take(_data: bytes) -> bool:
            diary.append("x")
            os.write(far.socket.fileno(), b"x")
            return len(diary) < 50

        def after(_may_wait: bool) -> bool:
            diary.append(" ")
            return True

        async with readers.open(after=after):
            await far.send_all(b"x")
            await readers.read(near, take)
    assert [len(each) for each in "".join(diary).split()[:3]] == [1, 1 + ROUNDS_MAX, 1 + ROUNDS_MAX]


async def test_waiting_for_continuously_arriving_input_is_bounded(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    if not HAS_EPOLL:
        pytest.skip("this system has no epoll")
    monkeypatch.setattr("gong.node.readers.BATCH_WAIT_S", -1.0)
    assert (await read_three(lambda _: True))[:4] == ["1", "may not wait", "2", "may not wait"]


async def test_a_callback_error_is_raised_in_the_task_that_reads_the_stream(
    has_epoll: bool,
) -> None:
    readers = Readers()
    heard: list[bytes] = []

    def fail(_: bytes) -> bool:
        raise LookupError("not this")

    def take(data: bytes) -> bool:
        heard.append(data)
        return len(heard) < 2

    async with readers.open(), connected() as (one, other), connected() as (two, another):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(readers.read, two, take)
            await another.send_all(b"1")
            await other.send_all(b"bad")
            with pytest.raises(LookupError):
                await readers.read(one, fail)
            await wait_all_tasks_blocked(0.01)
            await another.send_all(b"2")
        await other.send_all(b"more")
        assert await readers.read(one, lambda _: False), "and may read again"
    assert heard == [b"1", b"2"]


async def test_a_cancellation_ends_the_reading_and_loses_nothing(has_epoll: bool) -> None:
    readers = Readers()
    taken: list[bytes] = []
    async with readers.open(), connected() as (near, far):
        with trio.move_on_after(0.01):
            await readers.read(near, once(taken))
        await far.send_all(b"later")
        await wait_all_tasks_blocked(0.01)
        assert taken == []
        await readers.read(near, once(taken))
    assert taken == [b"later"]


async def test_a_reader_ended_by_another_reader_gets_no_more_data() -> None:
    """Both are ready, and whoever comes first cancels the other."""
    if not HAS_EPOLL:
        pytest.skip("this system has no epoll")
    readers = Readers()
    taken: list[int] = []
    async with connected() as (one, other), connected() as (two, another):
        scopes = [trio.CancelScope(), trio.CancelScope()]

        async def read(number: int, stream: trio.SocketStream) -> None:
            def take(_: bytes) -> bool:
                taken.append(number)
                scopes[1 - number].cancel()
                return False

            with scopes[number]:
                await readers.read(stream, take)

        await other.send_all(b"x")
        await another.send_all(b"x")
        async with readers.open(), trio.open_nursery() as nursery:
            nursery.start_soon(read, 0, one)
            nursery.start_soon(read, 1, two)
    assert len(taken) == 1


@pytest.mark.parametrize("goes_on", [True, False])
async def test_a_callback_may_cancel_its_own_read(has_epoll: bool, goes_on: bool) -> None:
    readers = Readers()
    taken: list[bytes] = []
    async with readers.open(), connected() as (near, far):
        with trio.CancelScope() as scope:

            def take(data: bytes) -> bool:
                taken.append(data)
                scope.cancel()
                return goes_on

            await far.send_all(b"first")
            await readers.read(near, take)
        assert scope.cancelled_caught
        await far.send_all(b"second")
        assert await readers.read(near, once(taken)), "and may read again"
    assert taken == [b"first", b"second"]


async def test_an_error_after_self_cancellation_is_not_lost(has_epoll: bool) -> None:
    readers = Readers()
    async with readers.open(), connected() as (near, far):
        scope = trio.CancelScope()

        def take(_: bytes) -> bool:
            scope.cancel()
            raise LookupError("not this")

        await far.send_all(b"x")
        with pytest.raises(LookupError), scope:
            await readers.read(near, take)


async def test_a_callback_may_end_all_readers(has_epoll: bool) -> None:
    """As a client does whose answer was the last that it wanted."""
    readers = Readers()
    taken: list[bytes] = []
    async with connected() as (one, other), connected() as (two, _):
        await other.send_all(b"x")
        with trio.CancelScope() as everything:

            def take(data: bytes) -> bool:
                taken.append(data)
                everything.cancel()
                return True

            async with readers.open(), trio.open_nursery() as nursery:
                nursery.start_soon(readers.read, two, take)
                await readers.read(one, take)
    assert everything.cancelled_caught
    assert taken == [b"x"]


@pytest.mark.parametrize("goes_on", [True, False])
async def test_a_callback_may_close_its_own_stream(has_epoll: bool, goes_on: bool) -> None:
    readers = Readers()
    async with readers.open(), connected() as (near, far):

        def take(_: bytes) -> bool:
            near.socket.close()
            return goes_on

        await far.send_all(b"x")
        if goes_on:
            with pytest.raises(trio.ClosedResourceError):
                await readers.read(near, take)
        else:
            assert await readers.read(near, take)


async def test_the_descriptor_of_a_closed_stream_may_be_reused() -> None:
    """Whoever was closed by another's taking must not read what comes for the new one."""
    if not HAS_EPOLL:
        pytest.skip("this system has no epoll")
    readers = Readers()
    taken_by: dict[str, list[bytes]] = {"old": [], "new": []}
    async with readers.open(), connected() as (one, other), connected() as (two, another):
        async with trio.open_nursery() as nursery:

            async def read_two() -> None:
                with pytest.raises(trio.ClosedResourceError):
                    await readers.read(two, once(taken_by["old"]))

            nursery.start_soon(read_two)
            await wait_all_tasks_blocked()
            number = two.socket.fileno()

            def take(_: bytes) -> bool:
                two.socket.close()
                return False

            await other.send_all(b"x")
            await readers.read(one, take)
            async with connected() as (three, third):
                assert three.socket.fileno() == number
                await third.send_all(b"for the new one")
                await readers.read(three, once(taken_by["new"]))
        await another.aclose()
    assert taken_by == {"old": [], "new": [b"for the new one"]}


async def test_a_stream_has_one_reader_at_a_time(has_epoll: bool) -> None:
    """Taking may have the same stream read again: that begins when this reading has ended."""
    readers = Readers()
    taken: list[bytes] = []
    async with readers.open(), connected() as (near, far), trio.open_nursery() as nursery:

        def take_and_go_on(data: bytes) -> bool:
            taken.append(data)
            nursery.start_soon(readers.read, near, once(taken))
            return False

        await far.send_all(b"1")
        await readers.read(near, take_and_go_on)
        await wait_all_tasks_blocked()
        with pytest.raises(trio.BusyResourceError):
            await readers.read(near, once(taken))
        await far.send_all(b"2")
    assert taken == [b"1", b"2"]


async def test_a_broken_connection_and_a_closed_stream(has_epoll: bool) -> None:
    readers = Readers()
    listener = (await trio.open_tcp_listeners(0, host="127.0.0.1"))[0]
    async with readers.open(), listener:
        near = await trio.open_tcp_stream("127.0.0.1", listener.socket.getsockname()[1])
        far = await listener.accept()
        await near.send_all(b"never read")
        await wait_all_tasks_blocked(0.01)
        await trio.aclose_forcefully(far)  # with bytes unread: a reset
        with pytest.raises(trio.BrokenResourceError):
            await readers.read(near, lambda _: True)
        await near.aclose()
        with pytest.raises(trio.ClosedResourceError):
            await readers.read(near, lambda _: True)


async def test_reading_one_chunk_at_a_time_keeps_a_flood_from_starving_other_streams() -> None:
    readers = Readers()
    sizes: list[int] = []

    def take(data: bytes) -> bool:
        sizes.append(len(data))
        return sum(sizes) < 3 * CHUNK_BYTES

    async with readers.open(), connected() as (near, far), trio.open_nursery() as nursery:
        nursery.start_soon(far.send_all, bytes(3 * CHUNK_BYTES))
        await readers.read(near, take)
    assert max(sizes) <= CHUNK_BYTES
