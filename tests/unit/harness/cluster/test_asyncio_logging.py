"""What an asyncio client logs about its broken connections does not reach the terminal."""

import logging
from types import SimpleNamespace

from gong.harness.cluster.calling import logging_asyncio_to, on_loop


async def test_only_the_records_of_asyncio_code_go_to_the_file(tmp_path, capsys):
    logger = logging.Logger("driver")  # noqa: LOG001 - pytest has given the root logger a handler

    async def time_out():
        logger.error("no response", exc_info=TimeoutError("too late"))

    with logging_asyncio_to(tmp_path / "load.log"):
        await on_loop(SimpleNamespace(async_library="asyncio"), time_out)
        logger.error("another thread")
    assert capsys.readouterr().err == "another thread\n"
    assert "TimeoutError: too late" in (tmp_path / "load.log").read_text()
