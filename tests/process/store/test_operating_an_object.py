"""Claim: the store's TLS, metrics and `gong admin` work on the processes of a replicated object."""

import json
import os
import shutil
import sys
from contextlib import AsyncExitStack
from random import Random

import pytest
import trustme

from gong.harness.cluster.network.ports import free_ports
from gong.node.types import Address
from tests.support.node.certificates import in_one_file, issue
from tests.support.node.scraping import scrape, wait_ready
from tests.support.processes import Background, gong, started
from tests.support.programs import object_member

pytestmark = pytest.mark.process


async def test_members_are_killed_repaired_and_replaced_under_tls(tmp_path):
    addresses = [f"127.0.0.1:{port}" for port in free_ports(5, Random())]
    authority, probes = trustme.CA(), Address.parse(addresses[0])
    for me in range(1, 5):
        issue(authority, tmp_path, f"replica-{me}", f"replica-{me}.object")
    alice = in_one_file(issue(authority, tmp_path, "alice", "alice"), tmp_path / "all.pem")
    tls = {"certificate": "{server}.pem", "key": "{server}.key", "authority": "authority.pem"}
    endpoint = f"--endpoints={addresses[1]}"

    async def start(me, **options):
        members = [(each, addresses[each]) for each in range(1, max(me, 3) + 1)]
        options |= {"me": me, "members": members, "tls": tls, "directory": "data"}
        command = sys.executable, "-P", object_member.__file__, json.dumps(options)
        variables = os.environ | {"PYTHONHASHSEED": str(me)}
        with (log := tmp_path / f"{me}.log").open("wb") as file:
            process = started(command, cwd=tmp_path, stdout=file, stderr=file, env=variables)
            return Background(await stack.enter_async_context(process), log)

    async def admin(*arguments):
        done = await gong("admin", *arguments, endpoint, f"--tls={alice}", "--timeout=60")
        assert done.code == 0, done
        return done.out

    async with AsyncExitStack() as stack:
        first, second, third = [await start(me) for me in (1, 2, 3)]
        for member in (first, second, third):
            await member.wait_said("added")
        assert "leader" in await admin("status")
        assert "TLS" in (await gong("admin", "status", endpoint)).err
        refused = await gong("kv", "put", "a", "b", endpoint, f"--tls={alice}")
        assert "replicates a Python object" in refused.err

        third.process.kill()
        await third.wait_end()
        shutil.rmtree(tmp_path / "data/replica-3")
        await (await start(3, join=True)).wait_said("start it without join=True")
        await (await start(3, metrics=str(probes))).wait_said("added, 60 words")
        await wait_ready(probes, 200)
        assert await scrape(probes)

        fourth = await start(4, join=True)
        await fourth.wait_said("open\n")
        await admin("add", 4, addresses[4])
        await fourth.wait_said("added, 80 words")
        await admin("transfer", 2)
        await admin("remove", 2)
        await second.wait_said("Removed: ")
        fourth.process.kill()
        await fourth.wait_end()
        await (await start(4, join=True)).wait_said("added, 80 words")
        assert (await admin("check")).count("equal after") == 3
