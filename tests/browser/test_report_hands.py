"""The report responds to real pointer, wheel and key events."""

from pathlib import Path

import pytest

from gong.harness.report import write_run_report
from tests.browser.hands import Hands
from tests.browser.sample import write_sample

pytestmark = pytest.mark.browser

CTRL, SHIFT = 2, 8
ROOT = "document.documentElement.dataset"


@pytest.fixture
def hands(chromium, tmp_path: Path) -> Hands:
    page = write_run_report(write_sample(tmp_path / "run", 2000))
    hands = chromium.open(page)
    hands.look("location.hash = 'rows=process'")  # the whole history, instead of its violation
    hands.look("null")
    return hands


def drawn(hands: Hands) -> int:
    return int(hands.look(f"{ROOT}.drawn"))


def test_wheel_drag_and_keys_move_the_axis(hands: Hands) -> None:
    assert drawn(hands) == 2000
    left, top, width = hands.place("latency")
    hands.mouse("mouseWheel", left + width / 2, top + 50, deltaX=0, deltaY=-500, modifiers=CTRL)
    zoomed = drawn(hands)
    assert zoomed < 1000
    hands.mouse("mousePressed", left + 800, top + 50)
    hands.mouse("mouseMoved", left + 400, top + 50, buttons=1)
    hands.mouse("mouseReleased", left + 400, top + 50)
    panned = drawn(hands)
    assert panned not in {zoomed, 2000}
    hands.press("0")
    assert drawn(hands) == 2000
    hands.press("+")
    assert drawn(hands) < 1500


def test_dragging_on_the_overview_selects_a_time_range(hands: Hands) -> None:
    left, top, _ = hands.place("overview")
    hands.mouse("mousePressed", left + 300, top + 20)
    hands.mouse("mouseMoved", left + 380, top + 20, buttons=1)
    hands.mouse("mouseReleased", left + 380, top + 20)
    assert 20 < drawn(hands) < 500


def test_a_click_opens_an_operation_and_n_the_next(hands: Hands) -> None:
    left, top, _ = hands.place("overview")
    hands.mouse("mousePressed", left + 300, top + 20)
    hands.mouse("mouseMoved", left + 310, top + 20, buttons=1)
    hands.mouse("mouseReleased", left + 310, top + 20)
    left, top, width = hands.place("rows")
    for x in range(120, int(width), 6):
        hands.click(left + x, top + 9)
        if hands.look(f"{ROOT}.selected"):
            break
    first = int(hands.look(f"{ROOT}.selected"))
    assert f"#{first}" in hands.look("document.getElementById('facts').textContent")
    assert not hands.look("document.getElementById('tip').hidden")
    hands.press("n")
    assert int(hands.look(f"{ROOT}.selected")) > first
    hands.press("Escape")
    assert hands.look(f"{ROOT}.selected") == ""


def test_filters_show_only_matching_operations(hands: Hands) -> None:
    hands.look("document.querySelector('input[data-outcome=\"0\"]').click()")
    shown = int(hands.look(f"{ROOT}.shown"))
    assert 0 < shown < 200
    hands.look("document.querySelector('input[data-outcome=\"0\"]').click()")
    hands.look("document.getElementById('key').focus()")
    for character in "k3":
        hands.press(character)
    by_key = int(hands.look(f"{ROOT}.shown"))
    assert 100 < by_key < 400
    hands.look("document.getElementById('grouping').value = 'key'")
    hands.look("document.getElementById('grouping').dispatchEvent(new Event('change'))")
    assert "1 row" in hands.look("document.getElementById('count').textContent")


def test_the_timeline_labels_faults_and_processes_and_fits_a_phone(hands: Hands) -> None:
    hands.look(
        "(window.texts = [], CanvasRenderingContext2D.prototype.fillText = t => texts.push(t))"
    )
    size = {"width": 390, "height": 800, "deviceScaleFactor": 1, "mobile": False}
    hands.call("Emulation.setDeviceMetricsOverride", **size)
    hands.press("0")
    texts = hands.look("texts")
    assert "kill-leader" in texts
    assert any(text.startswith("process 0") for text in texts)
    assert not any(text.startswith("client") for text in texts)
    assert hands.look("document.documentElement.scrollWidth") <= 390


def test_the_rows_of_the_counterexample_come_first(hands: Hands) -> None:
    cited = hands.look(
        "[...document.querySelectorAll('#operations td:nth-child(2)')].map(td => td.textContent)"
    )
    # A process has the row of the one that it replaces.
    clients = sorted({int(process.split()[1]) % 20 for process in cited})
    assert clients != list(range(len(clients)))
    hands.look(
        "(window.texts = [], CanvasRenderingContext2D.prototype.fillText = t => texts.push(t))"
    )
    hands.press("0")
    rows = [int(text.split()[1]) for text in hands.look("texts") if text.startswith("process ")]
    assert rows[: len(clients)] == clients


def test_the_latency_of_an_operation_can_be_hidden(hands: Hands) -> None:
    chart = "document.getElementById('latency').toDataURL()"
    before = hands.look(chart)
    hands.look("document.querySelector('input[data-series]').click()")
    assert hands.look(chart) != before
