"""What docs/histories/recording.md and docs/histories/history-files.md show was run."""

import re
from pathlib import Path
from typing import Any, Final

import pytest

import gong
from tests.support.history.examples import example

DOCS: Final = Path(__file__).parents[3] / "docs"


def blocks(page: str, language: str) -> list[str]:
    text = (DOCS / page).read_text()
    return re.findall(rf"^```{language}\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)


class Client:
    """Of a store that keeps its promise."""

    def __init__(self) -> None:
        self.values: dict[str, int] = {}

    def put(self, key: str, value: int) -> None:
        self.values[key] = value

    def get(self, key: str) -> int | None:
        return self.values.get(key)


def test_the_programs_about_recording_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    program, judge, mark, _, by_hand, _ = blocks("histories/recording.md", "python")
    names: dict[str, Any] = {"server": Client()}
    exec(program, names)
    exec(mark, names)
    with pytest.raises(AssertionError, match="Stale read"):
        exec(judge, names)
    assert [event.f for event in names["recording"].annotations] == ["kill", "restart"]
    assert "Stale read" in Path("store.html").read_text()
    exec(by_hand, names)
    assert gong.check(gong.load("load.jsonl"), gong.find_model("kv"))


def test_the_lines_for_any_language_are_a_history(tmp_path: Path) -> None:
    (lines,) = blocks("histories/history-files.md", "jsonl")
    path = tmp_path / "history.jsonl"
    path.write_text(lines)
    history = gong.load(path)
    assert not history.warnings
    assert len(history.operations) == 3
    assert gong.check(history, gong.find_model("kv"))


@pytest.mark.slow
def test_four_threads_see_the_cache_of_the_store(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    example("recorded_store").main()
    assert capsys.readouterr().out.startswith('not linearizable: Stale read on key "x"')
    assert not gong.check(gong.load("store.jsonl"), gong.find_model("kv"))
