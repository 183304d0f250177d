"""Unpack the samples that released versions have stored."""

import sys

import pytest

from tests.compatibility.samples import STORED, unpack


@pytest.fixture
def sample(request, tmp_path, monkeypatch):
    """The working directory, which holds one sample; see `with_samples`."""
    unpack(STORED / f"{request.param}.tar.xz", tmp_path)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])  # loading a test adds its directory
    return tmp_path
