"""The page about faults that wait for events."""

from tests.support.pages import Step, follows


@follows(
    "faults/steps.md",
    Step("successor.py", prints=r"kill@leader \d"),
    Step("hold@", prints=r"hold@sent:gossip \d"),
)
def test_faults_wait_for_the_named_events(page):
    page.follow()
