"""The options --isolation, --setting and --consistency of `gong run`."""

import pytest

from gong.harness.adapters import mariadb, postgres
from gong.harness.errors import InputError
from gong.harness.loading.jobs import prepare, prepare_replay
from gong.harness.run.stored.directory import RunDirectory


@pytest.fixture(autouse=True)
def servers_are_installed(monkeypatch: pytest.MonkeyPatch) -> None:
    for adapter in (mariadb.System, postgres.System, postgres.Transactions):
        monkeypatch.setattr(adapter, "missing", lambda _: "")


@pytest.mark.parametrize(
    ("given", "isolation", "consistency"),
    [
        ({"system": "mariadb"}, "repeatable-read", "repeatable-read"),
        ({"isolation": "REPEATABLE READ"}, "repeatable-read", "snapshot-isolation"),
        ({"workload": "txn-rmw-register"}, "read-committed", "read-committed"),
        ({"consistency": "serializable"}, "read-committed", "serializable"),
    ],
)
def test_the_levels_default_to_those_that_the_database_documents(given, isolation, consistency):
    options = prepare({"system": "postgres", **given}).options
    assert (options.isolation, options.consistency) == (isolation, consistency)
    assert (options.workload[:4], options.nodes) == ("txn-", 1)


def test_postgres_without_options_for_transactions_is_a_key_value_store() -> None:
    options = prepare({"system": "postgres", "settings": ("synchronous_commit=off",)}).options
    assert (options.system, options.workload, options.nodes) == ("postgres", "kv", 3)


def test_a_replay_uses_the_same_levels_and_settings(tmp_path) -> None:
    given = {"isolation": "serializable", "settings": ("fsync=off",), "out": tmp_path}
    options = prepare({"system": "postgres", **given}).options
    assert prepare_replay(RunDirectory.create(options).path, {}).options == options


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ({"isolation": "repeatable-read"}, "--isolation: .* one of read-uncommitted, serializable"),
        ({"consistency": "eventual"}, "--consistency: .*eventual"),
        ({"nodes": 3}, "--nodes: the maximum for sqlite is 1"),
        ({"settings": ("synchronous",)}, "--setting: expected NAME=VALUE"),
        ({"settings": ("a; b=1",)}, "--setting: 'a; b' is not the name"),
        ({"system": "gong", "settings": ("a=1",)}, "--setting: gong takes no settings"),
        ({"system": "gong", "isolation": "serializable"}, "--isolation is for transactions"),
        ({"system": "gong", "consistency": "serializable"}, "--consistency: .*linearizable"),
    ],
)
def test_an_option_that_does_not_fit_is_refused(given: dict, message: str) -> None:
    with pytest.raises(InputError, match=message):
        prepare({"system": "sqlite", **given})
