"""An option that cannot have any effect is refused, or else reported."""

import pytest

from tests.support.command_line import caller

WRITE = """\
{"type": "invoke", "process": 0, "f": "write", "value": 1}
{"type": "ok", "process": 0, "f": "write", "value": 1}
"""
TRANSACTION = WRITE.replace('"write"', '"txn"').replace("1}", '[["w", "x", 1]]}')


@pytest.fixture
def gong(capsys, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "register").write_text(WRITE)
    (tmp_path / "txn-rw-register").write_text(TRANSACTION)
    return caller(capsys)


@pytest.mark.parametrize(
    "command",
    [
        "check register --model register",
        "simulate --seeds 1 --jobs 1",
        "mutants --mutant unknown",
        "suite --system unknown",
    ],
)
def test_send_needs_a_scheduler(gong, command):
    code, out, err = gong(*command.split(), "--send", "register")
    assert (code, out) == (254, "")
    assert "--send copies files to the workers of a Dask cluster, so it needs --scheduler" in err


@pytest.mark.parametrize(
    ("option", "used_by", "unused_by"),
    [
        ("--pass-if-no-anomaly", "txn-rw-register", "register"),
        ("--trace-engines", "register", "txn-rw-register"),
    ],
)
def test_an_option_that_the_model_does_not_use_is_reported(gong, option, used_by, unused_by):
    assert "no effect" not in gong("check", used_by, "--model", used_by, option).err
    code, _, err = gong(
        "check", unused_by, "--model", unused_by, option, "--known-failure=no result"
    )
    assert code == 0
    assert f"{option} has no effect on the model {unused_by}" in err
