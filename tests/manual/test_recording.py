"""The pages about recording Python objects."""

import re
from importlib.util import find_spec

from tests.support.needed import is_missing
from tests.support.pages import Step, agrees, follows


@follows("histories/recording.md", "python ", "gong check")
def test_the_recordings_have_the_verdicts_that_are_shown(page):
    page.follow()


def in_any_schedule(text):
    """Hide which customer came first, and at which seat they met."""
    return re.sub(r"\d+|Ann|Bob", "_", text)


@follows("histories/thread-safe-class.md", "pytest -q test_seats", "pytest -q test_locked")
def test_the_race_is_found_and_the_lock_fixes_it(page):
    race, _ = page.pending.pop(0)
    status, printed = page.shell(race.text)
    assert status == 1
    assert agrees(in_any_schedule(race.shown), in_any_schedule(printed)), printed
    page.follow()


@follows("histories/thread-safe-class.md", Step("frontrun pytest", status=1, prints="10/10"))
def test_frontrun_repeats_the_race_and_a_lock_fixes_it(page):
    if find_spec("frontrun") is None:
        is_missing("install frontrun")
    ((command, _),) = page.pending
    page.follow()
    racy = (page.folder / "test_schedules.py").read_text()
    locked = """
import threading

class Seats(Seats):
    def __init__(self):
        super().__init__()
        self.lock = threading.Lock()

    def book(self, seat, name):
        with self.lock:
            return super().book(seat, name)
"""
    page.save("test_schedules.py", racy.replace("seed=1", "seed=1, max_attempts=10") + locked)
    status, printed = page.shell(command.text)
    assert status == 0, printed
    assert "1 passed" in printed
