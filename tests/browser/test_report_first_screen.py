"""A long explanation leaves room for the timeline on the screen of a laptop."""

import pytest

from gong.harness.report.history_page import write_report
from tests.browser.chromium import find_chromium
from tests.browser.hands import open_hands
from tests.support.harness.jepsen_histories import history_of, nemesis, operation

pytestmark = [
    pytest.mark.browser,
    pytest.mark.skipif(find_chromium() is None, reason="chromium is not installed"),
]


def test_the_rows_begin_on_the_first_screen(tmp_path):
    adds = [operation(10 * n, "add", n, process=n % 3) for n in range(30)]
    kills = [nemesis(n, "kill", f'{{"n{n}" :killed}}') for n in range(1, 9)]
    restarts = [nemesis(n + 0.5, "start", f'{{"n{n}" :started}}') for n in range(1, 9)]
    history = history_of(*adds, *kills, *restarts, operation(10_000, "read", result="[0]"))
    write_report(tmp_path / "page.html", history, "set-full")
    with open_hands(tmp_path / "page.html", tmp_path / "profile") as hands:
        hands.resize(1366, 768)
        top = hands.look("document.getElementById('scroller').getBoundingClientRect().top")
        assert top < 768 - 10 * 18  # ten rows
