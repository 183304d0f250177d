"""The client logs in with a password. PostgreSQL 15 has accepted these exchanges."""

import pytest

from gong.harness.adapters import postgres_login
from gong.harness.adapters.connection import Declined
from gong.harness.adapters.postgres_login import Login


def test_scram(monkeypatch):
    monkeypatch.setattr(postgres_login, "token_hex", lambda _: "nonce")
    login, nonce = Login("s", "pässword"), b"r=nonce4kTrlfuSOx14I0lvdvBuBWE7"
    assert login.response(b"\0\0\0\nSCRAM-SHA-256\0\0") == b"SCRAM-SHA-256\0\0\0\0\rn,,n=,r=nonce"
    proof = login.response(b"\0\0\0\x0b" + nonce + b",s=iFg9Ydzim4PrO9Bgz0KdPg==,i=4096")
    assert proof == b"c=biws," + nonce + b",p=/+VrlVbFa+utknO/pzaelo1Iu03X36J+XjQz7li43Eg="


def test_md5_and_clear_text():
    login = Login("m", "pässword")
    assert login.response(b"\0\0\0\x05\x9f\xcfbK") == b"md504e943e4451173dcdc54ad5ee2331cfb\0"
    assert login.response(b"\0\0\0\x03") == "pässword\0".encode()


def test_a_missing_password_is_named():
    with pytest.raises(Declined, match="requires a password"):
        Login("m", "").response(b"\0\0\0\x03")
