"""A native part that is missing, broken or old costs speed and nothing else; the last two are said."""

from collections.abc import Iterator
from types import SimpleNamespace

import pytest

from gong.node import native_part as part


@pytest.fixture(autouse=True)
def afresh(monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setattr(part, "IN_PYTHON", {})
    monkeypatch.setattr(part, "find_spec", lambda _: "built")
    part.native_part.cache_clear()
    yield
    part.native_part.cache_clear()


def double(number: int) -> int:
    return 2 * number


def test_the_native_implementation_replaces_its_python_counterpart(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(part, "import_module", lambda _: SimpleNamespace(double=str))
    twin: object = part.with_native_twin(double)
    assert twin is str
    assert part.IN_PYTHON["double"] is double


@pytest.mark.filterwarnings("error")
def test_a_native_module_that_was_not_built_causes_no_warning(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(part, "find_spec", lambda _: None)
    assert part.with_native_twin(double) is double


def test_a_native_module_that_fails_to_load_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(_: str) -> None:
        raise ImportError("undefined symbol")

    monkeypatch.setattr(part, "import_module", fail)
    with pytest.warns(RuntimeWarning, match=r"does not load \(undefined symbol\).*reinstall gong"):
        assert part.with_native_twin(double) is double


def test_a_native_module_built_from_older_sources_is_reported(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(part, "import_module", lambda _: SimpleNamespace())
    with pytest.warns(RuntimeWarning, match="was built from older sources"):
        assert part.with_native_twin(double) is double
