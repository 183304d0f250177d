"""Several replicas in one process: they begin together, end together, and fail together."""

from collections.abc import AsyncIterator, Callable
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from typing import Any, cast

import pytest
import trio

from gong.node.errors import NodeError, OldCopy, Removed, StorageError, TurnedAway
from gong.node.runtime.hosting import open_process
from gong.node.runtime.nursery import bare_errors
from gong.node.runtime.replica import Replica
from gong.node.types import ReplicaId

ONE, TWO = ReplicaId(1), ReplicaId(2)


class Stage:
    """Replicas that only say when they begin and end, and fail when told to."""

    def __init__(self) -> None:
        self.said: list[str] = []
        self.failures: dict[ReplicaId, Exception] = {}
        self.fails_at_once = False
        self.fail = trio.Event()

    def open_one(self, replica: ReplicaId) -> AbstractAsyncContextManager[Replica]:
        return cast(Callable[[ReplicaId], Any], self._open)(replica)  # type: ignore[no-any-return]

    @asynccontextmanager
    async def _open(self, replica: ReplicaId) -> AsyncIterator[None]:
        if self.fails_at_once and replica in self.failures:
            raise self.failures[replica]
        self.said.append(f"{replica} begins")
        with bare_errors(NodeError):
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._run, replica)
                yield
                nursery.cancel_scope.cancel()
        self.said.append(f"{replica} ends")

    async def _run(self, replica: ReplicaId) -> None:
        await self.fail.wait()
        if replica in self.failures:
            raise self.failures[replica]
        await trio.sleep_forever()


async def test_all_replicas_serve_inside_the_block_and_have_stopped_after_it() -> None:
    stage = Stage()
    async with open_process((ONE, TWO), stage.open_one):
        assert sorted(stage.said) == ["1 begins", "2 begins"]
    assert sorted(stage.said[2:]) == ["1 ends", "2 ends"]


@pytest.mark.parametrize("at_once", [True, False])
async def test_one_failure_stops_all_replicas_with_its_error(at_once: bool) -> None:
    stage = Stage()
    stage.failures[TWO] = StorageError("the disk of 2 failed")
    stage.fails_at_once = at_once
    stage.fail.set()
    with pytest.raises(StorageError, match="the disk of 2 failed"):
        async with open_process((ONE, TWO), stage.open_one):
            await trio.sleep_forever()


@pytest.mark.parametrize("why", [Removed, TurnedAway, OldCopy])
@pytest.mark.parametrize("at_once", [True, False])
async def test_a_replica_removed_from_its_shard_stops_alone_unless_it_is_the_last(
    at_once: bool, why: type[NodeError]
) -> None:
    stage = Stage()
    stage.failures[ONE] = why("replica 1 is not wanted")
    stage.fails_at_once = at_once
    async with open_process((ONE, TWO), stage.open_one):
        stage.fail.set()
        await trio.testing.wait_all_tasks_blocked()
        assert "2 ends" not in stage.said
    stage.failures[TWO] = why("nor is replica 2")
    with pytest.raises(why):
        async with open_process((ONE, TWO), stage.open_one):
            await trio.sleep_forever()
