"""Start the cluster of docs/replicas.md with the page's commands, on free ports."""

import re
import shlex
from contextlib import AsyncExitStack
from pathlib import Path
from random import Random

import pytest

from gong.harness.cluster.network.ports import free_ports
from tests.support.processes import background, gong, wait_until

PAGE = (Path(__file__).parents[2] / "docs" / "replicas.md").read_text()


def with_free_ports(text):
    addresses = sorted(set(re.findall(r"127\.0\.0\.1:\d+", text)))
    ports = dict(zip(addresses, free_ports(len(addresses), Random()), strict=True))
    return re.sub(r"127\.0\.0\.1:\d+", lambda match: f"127.0.0.1:{ports[match[0]]}", text)


@pytest.mark.process
async def test_the_cluster_responds_as_the_page_shows(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    section = with_free_ports(PAGE.partition("## Start a cluster by hand")[2])
    (tmp_path / "cluster.toml").write_text(re.search(r"(?s)```toml\n(.*?)```", section)[1])
    *steps, last = re.findall(r"(?m)^\$ (.+)\n((?:[^$`].*\n)*)", section)
    assert last == ("kill $(jobs -p)", "")
    jobs = []
    async with AsyncExitStack() as stack:
        for command, shown in steps:
            match shlex.split(command):
                case ["gong", *arguments, "2>" | "2>>", log, "&"]:
                    job = background(*arguments, log=tmp_path / log)
                    jobs.append(await stack.enter_async_context(job))
                    await wait_until(lambda: jobs[-1].said, what="the first line of a log")
                case ["gong", "kv", *arguments]:
                    await wait_until(
                        lambda: any("now leads" in job.said for job in jobs), what="an election"
                    )
                    done = await gong("kv", "--timeout", 60, *arguments)
                    assert done.out + done.err == shown
                case ["kill", "-KILL", number]:
                    killed = jobs[int(number.removeprefix("%")) - 1]
                    killed.process.kill()
                    await killed.wait_end()
                case _:
                    pytest.fail(f"this test cannot follow {command!r}")
        await jobs[-1].wait_said("recovered")
