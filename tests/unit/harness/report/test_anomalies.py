"""The drawings of anomalies in the report."""

from itertools import pairwise

from gong.harness.files.upgrade import upgraded_result
from gong.harness.report.anomalies import drawings
from gong.harness.report.assembly import template
from tests.support.harness.cycles import ring


def test_a_cycle_is_drawn_in_order_and_each_reason_fits_between_its_transactions() -> None:
    (drawing,) = drawings(ring([5, 6, 7]))
    assert [box.title for box in drawing.boxes] == ["T0", "T1", "T2"]
    for (above, below), arrow in zip(pairwise(drawing.boxes), drawing.arrows, strict=False):
        assert above.y + above.height < arrow.y < arrow.y + 19 * len(arrow.reason) < below.y
        assert f" {below.y}l" in arrow.tip
    assert f" {drawing.boxes[0].y}l" in drawing.arrows[-1].tip
    assert [(cell.text, cell.is_marked) for cell in drawing.boxes[0].cells] == [
        ("read key 5 → [… 94 95 96 97 98 99]", True),
        ("read key other → empty", False),
        ("append 100 to key 7", True),
    ]


def test_the_narrow_layout_fits_a_phone_and_omits_nothing() -> None:
    (wide,) = drawings(ring([5, 6, 7]))
    assert wide.narrow.width <= 340 < wide.width
    for full, wrapped in zip(wide.arrows, wide.narrow.arrows, strict=True):
        assert " ".join([full.title, *full.reason]) == " ".join([wrapped.title, *wrapped.reason])


def test_keys_stay_text() -> None:
    page = template("anomalies.html").render(anomalies=drawings(ring(["</svg><b>", "\u202e"])))
    assert page.count("</svg>") == 2  # the wide and the narrow layout
    assert "&lt;/svg&gt;" in page
    assert "\u202e" not in page


def test_anomalies_without_transactions_are_not_drawn() -> None:
    assert drawings({"anomalies": [{"name": "lost", "count": 3, "explanation": ""}]}) == []


def test_a_caption_of_an_early_release_omits_the_transactions_however_they_are_worded() -> None:
    result = ring([5, 6])
    text = "G2-item: summary\n  1. T0: [r 5 1]\n  2. T1: … [w 5 1]\nreason"
    result["anomalies"][0] |= {"cycle": [], "explanation": text}
    del result["anomalies"][0]["summary"]
    assert drawings(upgraded_result(result))[0].explanation == "summary\nreason"
