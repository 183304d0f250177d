"""The example's client recognizes the errors of both old and new demo servers."""

from runpy import run_path
from unittest.mock import Mock

import pytest

from tests.support.paths import ROOT

EXAMPLE = ROOT / "examples/systems/dqlite_demo.py"


@pytest.mark.parametrize(("status", "prefix"), [(200, b"Error: "), (500, b"")])
def test_an_error_is_not_taken_for_a_result(monkeypatch, status, prefix):
    monkeypatch.setattr("http.client.HTTPConnection", Mock())
    client = run_path(str(EXAMPLE))["Client"](Mock())
    bodies = [prefix + b"database is locked\n", prefix + b"sql: no rows in result set\n"]
    client.connection.getresponse.return_value = Mock(status=status, read=Mock(side_effect=bodies))
    with pytest.raises(RuntimeError, match="database is locked"):
        client.put("k", "v")
    assert client.get("k") is None
