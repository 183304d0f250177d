"""The cache of a command stays readable if computing one result needs another."""

import os

import pytest

from gong.harness.concurrency import shared_cache
from gong.harness.concurrency.shared_cache import contents_of, shared, shared_file


@pytest.fixture(autouse=True)
def cache(monkeypatch):
    with shared_cache.open_cache() as descriptors:
        monkeypatch.setattr(shared_cache, "_joined", descriptors)
        yield


def test_a_probe_may_call_another_with_a_longer_result():
    calls = []

    @shared
    def inner():
        return "a long reason"

    @shared
    def outer():
        calls.append(1)
        return inner()[0]

    assert [outer(), outer(), inner()] == ["a", "a", "a long reason"]
    assert len(calls) == 1


def test_filling_a_file_may_need_another_file():
    def outer(file):
        os.write(file, b"outer")
        with shared_file("inner", lambda other: str(os.write(other, b"inner"))) as (other, _):
            return contents_of(other).decode()

    for _ in range(2):
        with shared_file("outer", outer) as (file, text):
            assert (contents_of(file), text) == (b"outer", "inner")
