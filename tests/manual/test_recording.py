"""The pages about recording Python objects."""

import re

from tests.support.pages import agrees, follows


@follows("histories/recording.md", "python ", "gong check")
def test_the_recordings_have_the_verdicts_that_are_shown(page):
    page.follow()


def in_any_schedule(text):
    """Hide which customer came first, and at which seat they met."""
    return re.sub(r"\d+|Ann|Bob", "_", text)


@follows("histories/thread-safe-class.md", "pytest ")
def test_the_race_is_found_and_the_lock_fixes_it(page):
    race, _ = page.pending.pop(0)
    status, printed = page.shell(race.text)
    assert status == 1
    assert agrees(in_any_schedule(race.shown), in_any_schedule(printed)), printed
    page.follow()
