"""Connections that are closed are counted, each of them, and the log is not filled with them."""

import logging

import pytest
import trio
from trio.testing import MockClock

from gong.node.errors import TooManyFiles, WrongPeer
from gong.node.runtime.counters import LINES_MAX, LINES_S, Counters


async def test_repeated_refusals_are_logged_a_few_times_and_then_counted(
    autojump_clock: MockClock, caplog: pytest.LogCaptureFixture
) -> None:
    counters, log = Counters(), logging.getLogger("test")

    def refuse(error: type[TooManyFiles | WrongPeer], times: int) -> list[str]:
        caplog.clear()
        for _ in range(times):
            with counters.connection("client", log):
                raise error("no")
        return caplog.messages

    line = "closed a client connection: no"
    assert refuse(TooManyFiles, LINES_MAX + 300) == [line] * LINES_MAX
    assert refuse(WrongPeer, 1) == [line], "another reason has lines of its own"
    await trio.sleep(LINES_S)
    assert refuse(TooManyFiles, 2) == [f"{line} (300 similar messages were suppressed)", line]
    assert counters.ended["client: TooManyFiles"] == LINES_MAX + 302
