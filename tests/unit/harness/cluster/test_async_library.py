"""The library of an adapter's async methods follows from its imports."""

import pytest

from gong.harness.cluster.async_library import uses_asyncio

ADAPTER = """
import gong

class Cluster(gong.System):
    async def client(self, node): ...
"""


@pytest.mark.parametrize(
    ("imports", "expected"),
    [
        ("lazy import asyncio", True),
        ("lazy from asyncio import sleep", True),
        ("import asyncio\nlazy import trio", False),
        ("lazy import no_such_module", False),
    ],
)
def test_a_lazy_import_counts_like_any_other(imports, expected):
    namespace = {"__name__": "adapter"}
    exec(imports + ADAPTER, namespace)
    assert uses_asyncio(namespace["Cluster"]()) is expected
