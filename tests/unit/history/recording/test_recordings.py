"""What becomes of a recording: a file that is judged as the recording is, a report, marks."""

import json
import re
from collections.abc import Awaitable
from pathlib import Path
from typing import Any

import pytest
import trio

from gong.checker import check, find_model
from gong.history import Outcome, Recording, load, record
from gong.history.clocks import BOOT, CLOCK


class Cell:
    def __init__(self) -> None:
        self.value: Any = None

    def get(self) -> Any:  # noqa: ANN401
        return self.value

    def put(self, value: Any) -> None:  # noqa: ANN401
        self.value = value

    def lose(self, value: Any) -> None:  # noqa: ANN401
        """Say that it was written."""


def recording_of(cell: Cell) -> Recording[Cell]:
    return record(cell, {"get": "read", "put": "write", "lose": "write"})


def data_of(page: Path) -> dict[str, Any]:
    """What the script of a report draws."""
    found = re.search(r'<script type="application/json"[^>]*>(.*?)</script>', page.read_text())
    assert found is not None
    data: dict[str, Any] = json.loads(found[1])
    return data


def test_each_thread_may_have_a_client_of_its_own() -> None:
    recording = recording_of(Cell())
    other = recording.wrap(Cell())
    recording.object.put(1)
    other.put(2)
    recording.object.get()
    assert [o.value for o in recording.operations] == [1, 2, None]
    assert not check(recording, find_model("register"))


def test_a_saved_recording_gets_the_same_verdict(tmp_path: Path) -> None:
    path = tmp_path / "cell.jsonl"
    recording = recording_of(Cell())
    recording.object.put(1)
    recording.mark("kill", node="n1")
    recording.object.lose(2)
    recording.mark("restart", node="n1")
    recording.object.get()
    recording.save(path)
    saved = load(path)
    assert not saved.warnings
    assert [o.call_time for o in saved.operations] == [o.call_time for o in recording.operations]
    assert [(a.f, a.node) for a in saved.annotations] == [("kill", "n1"), ("restart", "n1")]
    assert {CLOCK, BOOT} <= saved.header.keys()
    model = find_model("register")
    one, two = check(recording, model), check(saved, model)
    assert not one
    assert one.kind is two.kind
    recording.object.get()
    recording.save(path)
    assert len(load(path).operations) == 4


def test_a_recording_with_a_value_that_json_cannot_hold_is_not_saved_as_json(
    tmp_path: Path,
) -> None:
    path = tmp_path / "cell.jsonl"
    recording = recording_of(Cell())
    recording.object.put(1)
    recording.save(path)
    recording.object.put(b"\0")
    with pytest.raises(TypeError, match=r"operation 1 \(write\): .* is of type bytes"):
        recording.save(path)
    assert len(load(path).operations) == 1


def test_a_report_shows_marks_as_bands_and_the_verdict(tmp_path: Path) -> None:
    page = tmp_path / "page.html"
    recording = recording_of(Cell())
    recording.object.put(1)
    recording.mark("kill", node="n1")
    recording.object.lose(2)
    recording.mark("restart", node="n1")
    recording.object.get()
    recording.report(page, "register")
    assert "Not linearizable" in page.read_text()
    (band,) = data_of(page)["bands"]
    assert (band["kind"], band["target"]) == ("kill", "n1")
    assert band["end"] > band["start"]
    recording.report(page, find_model("register"))
    assert "Not linearizable" in page.read_text()
    recording.report(page)
    assert "no model was given" in page.read_text()


async def test_a_plain_method_that_returns_a_coroutine_is_recorded_until_it_ends(
    autojump_clock: trio.testing.MockClock,
) -> None:
    class Client:
        """Like those that send every command through one coroutine."""

        def get(self) -> Awaitable[int]:
            """One of many."""
            return self._execute()

        async def _execute(self) -> int:
            await trio.sleep(1)
            return 5

    recording = record(Client(), {"get": "read"}, clock=lambda: round(trio.current_time() * 1000))
    begin = round(trio.current_time() * 1000)
    assert await recording.object.get() == 5
    with trio.move_on_after(0.5):
        await recording.object.get()
    first, second = recording.operations
    assert (first.output, first.outcome) == (5, Outcome.OK)
    assert (first.call_time, first.return_time) == (begin, begin + 1000)
    assert second.outcome is Outcome.UNKNOWN
