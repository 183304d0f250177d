"""Claim: the operators of a replicated class work, or their error names the method to call."""

from collections import UserDict
from random import Random

import pytest

import gong
from gong.harness.cluster.network.ports import free_ports
from tests.support.node.objects import open_group
from tests.support.processes import TIMEOUT_S

pytestmark = pytest.mark.process


class Table(dict):
    def __next__(self):
        return next(iter(self))


class Wrapped(UserDict):
    __next__ = Table.__next__


@pytest.mark.parametrize("kind", [Table, Wrapped])
def test_blocking_code_uses_a_container_as_usual(tmp_path, kind):
    [port] = free_ports(1, Random())
    address = f"127.0.0.1:{port}"
    with (
        gong.open_replicated(
            kind, {1: address}, me=1, directory=tmp_path, timeout_s=TIMEOUT_S
        ) as replica,
        gong.connect_replicated(kind, address, timeout_s=TIMEOUT_S) as client,
    ):
        for shared in (replica.object, client.object):
            shared["a"] = 7
            assert (shared["a"], "a" in shared, len(shared), next(shared)) == (7, True, 1, "a")
            del shared["a"]
            assert not shared
            assert next(shared, "end") == "end"
            with pytest.raises(KeyError):
                shared["a"]
            with pytest.raises(TypeError, match="__iter__"):
                list(shared)
            with pytest.raises(TypeError, match="has no method __call__"):
                shared()


async def test_async_code_is_told_which_method_to_await(tmp_path):
    async with open_group(Table, tmp_path, count=1) as group:
        shared = group[1].object
        with pytest.raises(TypeError, match=r"await ….object.__setitem__"):
            shared["a"] = 7
        with pytest.raises(TypeError, match="__contains__"):
            assert "a" in shared
        await shared.__setitem__("a", 7)
        assert await shared["a"] == 7
        assert await group[1].call("__len__") == 1
