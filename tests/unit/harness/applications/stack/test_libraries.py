"""A stack's client may keep an object of the application's own library, also one for asyncio."""

from pathlib import Path

import pytest

import gong
from gong.harness.cluster.clients import Client
from gong.harness.errors import InputError


class Jobs(gong.StackClient):
    """The imports of this module do not show that the client needs asyncio."""

    def __init__(self):
        self.url = self.queue.url

    async def submit(self):
        import asyncio  # noqa: PLC0415, TID251 - as above

        await asyncio.sleep(0.001)
        return self.url


async def submit(kind):
    stack = gong.Stack(queue=gong.Redis(), worker=gong.Service("work"), client=kind)
    node = gong.Node(
        number=1,
        name="queue",
        host="127.0.0.1",
        data=Path(),
        ports=lambda _: 1,
        links=None,
        group=lambda: [node],
    )
    client = Client(stack, node, gong.Recorder(None, keep_events=True), number=0, concurrency=1)
    response = await client.perform(gong.Request("submit", method="submit"))
    await client.close()
    return response


async def test_a_client_that_runs_on_the_wrong_library_can_follow_the_advice():
    assert (await submit(Jobs)).error.endswith('set async_library = "asyncio" in the class')

    class OnAsyncio(Jobs):
        async_library = "asyncio"

    assert (await submit(OnAsyncio)).value == "redis://127.0.0.1:1/0"


def test_an_unknown_library_is_refused():
    kind = type("OnCurio", (Jobs,), {"async_library": "curio"})
    with pytest.raises(InputError, match="async_library is 'curio'; expected"):
        gong.Stack(worker=gong.Service("work"), client=kind)
