"""Can a person read the diagram of a simulated run, and does it answer to their hands?"""

from pathlib import Path

import pytest
from msgspec import structs

from gong.harness.simulation.programs.rates import MS
from gong.harness.store.simulation.showing.diagram import write_diagram
from gong.harness.store.simulation.showing.story import Story, story_of
from gong.harness.store.simulation.worlds.world import Size
from tests.browser.hands import Hands
from tests.support.harness.toy_simulator import draw_world

pytestmark = pytest.mark.browser

TOY = "tests.support.harness.toy_simulator"
FAILING = 3
CTRL = 2
ROOT = "document.documentElement.dataset"

WORK_MS_MAX = 1500
"""Several times the work that tens of thousands of events are."""


def toy_story(operations: int = 0) -> Story:
    world = draw_world(FAILING, Size())
    if operations:
        world = structs.replace(world, operations=operations, think_mean=900 * MS // operations)
    return story_of(world, TOY, "gong simulate --seeds 3:4")


@pytest.fixture
def hands(chromium, tmp_path: Path) -> Hands:
    write_diagram(tmp_path / "run.html", toy_story(400))
    return chromium.open(tmp_path / "run.html")


def number(hands: Hands, name: str) -> int:
    return int(hands.look(f"{ROOT}.{name}"))


def test_tens_of_thousands_of_events_are_drawn_at_once(chromium, tmp_path: Path) -> None:
    story = toy_story(6_000)
    assert len(story.events) > 30_000
    write_diagram(tmp_path / "run.html", story)
    hands = chromium.open(tmp_path / "run.html")
    assert hands.worked_ms() < WORK_MS_MAX
    document = hands.document()
    assert document.root["data-rendered"] == str(len(story.events))
    assert 0 < int(document.root["data-drawn"] or "0") < 300
    assert document.text["verdict"] == "invariant: two values in a slot"


def test_an_event_can_be_linked_to(chromium, tmp_path: Path) -> None:
    story = toy_story()
    write_diagram(tmp_path / "run.html", story)
    place = next(i for i, event in enumerate(story.events) if event.kind == "deliver")
    document = chromium.open(tmp_path / "run.html", f"#event={place}").document()
    assert document.root["data-selected"] == str(place)
    assert "Accept" in document.text["facts"]
    assert "sent" in document.text["facts"]


def test_wheel_drag_and_keys_move_through_time(hands: Hands) -> None:
    everything = number(hands, "shown")
    before = number(hands, "drawn")
    left, top, width = hands.place("diagram")
    hands.mouse("mouseWheel", left + width / 2, top + 300, deltaX=0, deltaY=-400, modifiers=CTRL)
    assert number(hands, "drawn") < before
    hands.press("0")
    assert number(hands, "drawn") == everything
    hands.press("f")
    assert number(hands, "drawn") < everything
    hands.press("t")
    assert hands.look("document.getElementById('spacing').value") == "time"


def test_keys_step_through_a_lane_and_over_a_message(hands: Hands) -> None:
    hands.press("n")
    first = number(hands, "selected")
    hands.press("n")
    second = number(hands, "selected")
    assert second > first
    hands.press("p")
    assert number(hands, "selected") == first
    events = toy_story(400).events
    sending = next(i for i, event in enumerate(events) if event.kind == "send")
    # The page follows its address in a task of its own, which a key may overtake.
    followed = "addEventListener('hashchange', done, {once: true})"
    hands.look(
        f"new Promise(done => {{ {followed}; location.hash = '#event={sending}'; }}).then(() => 0)"
    )
    hands.press("o")
    arrival = number(hands, "selected")
    assert events[arrival].message == events[sending].message
    hands.press("o")
    assert number(hands, "selected") == sending
    hands.press("Escape")
    assert hands.look(f"{ROOT}.selected") == ""


def test_events_can_be_filtered_by_type_host_and_text(hands: Hands) -> None:
    everything = number(hands, "shown")
    hands.look("document.querySelector('input[data-type]').click()")
    without = number(hands, "shown")
    assert 0 < without < everything
    hands.look("document.querySelector('button[data-command=all-types]').click()")
    assert number(hands, "shown") == everything
    left, top, _ = hands.place("diagram")
    hands.click(left + 130, top + 12)  # the name of the first lane
    assert 0 < number(hands, "shown") < everything
    hands.look("(box => { box.value = '-1'; box.dispatchEvent(new Event('change')); })"
               "(document.getElementById('host'))")  # fmt: skip
    hands.look("(box => { box.value = 'slot=17'; box.dispatchEvent(new Event('input')); })"
               "(document.getElementById('search'))")  # fmt: skip
    assert hands.look("document.getElementById('matches').textContent").endswith(" found")
    assert not hands.look("document.getElementById('matches').textContent").startswith("0 ")


def test_clicking_an_event_shows_its_details(hands: Hands) -> None:
    left, top, width = hands.place("diagram")
    hands.press("0")
    hands.press("f")
    hosts = toy_story(400).hosts
    lane = (hosts.index("r1") + 0.5) / len(hosts)
    for y in range(40, 500, 4):
        hands.click(left + 96 + (width - 96) * lane, top + y)
        if hands.look(f"{ROOT}.selected"):
            break
    assert hands.look("document.getElementById('facts').textContent")
    assert hands.look("document.getElementById('details').className") == ""


def test_the_diagram_fits_a_phone(hands: Hands) -> None:
    hands.resize(360, 740)
    stage = "document.getElementById('stage')"
    assert hands.look(f"{stage}.scrollWidth") == hands.look(f"{stage}.clientWidth") < 360
