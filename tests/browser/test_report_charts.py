"""The charts and the figures show what happened during the load, at the time when it happened."""

import pytest

from gong.harness.report import selection
from gong.harness.report.history_page import write_report
from gong.history import Recorder, load
from tests.support.harness.jepsen_histories import history_of, nemesis, operation

pytestmark = pytest.mark.browser

MS = 10**6
PAUSE_MS, RESUME_MS, END_MS = 20_100, 21_200, 40_000
GUTTER, MARGIN = 104, 14
RECORD = """
window.texts = [], window.marks = [], (pen => {
  pen.fillText = function (text) { texts.push([this.canvas.id, text]) };
  for (const name of ["fillRect", "lineTo"]) {
    pen[name] = function (x, y, width = 0) { marks.push([this.canvas.id, x, y, width]) };
  }
})(CanvasRenderingContext2D.prototype)
"""


@pytest.fixture(scope="module")
def page(tmp_path_factory):
    """Ten writes per second, of which one waits out a pause, and then a burst of final reads."""
    path, now_ms = tmp_path_factory.mktemp("charts") / "history.jsonl", 0
    with Recorder(path, lambda: int(now_ms * MS)) as recorder:
        while now_ms < END_MS:
            if now_ms == PAUSE_MS:
                recorder.annotate("nemesis", "pause", {"node": "n1", "starts": 1})
            call = recorder.invoke(0, "write", 1, node="n1")
            if now_ms == PAUSE_MS:
                now_ms = RESUME_MS
                recorder.annotate("nemesis", "resume", {"node": "n1", "ends": 1})
            now_ms += 2
            recorder.ok(call, 1)
            now_ms += 98
        recorder.annotate("nemesis", "load-ends")
        for _ in range(600):
            now_ms += 0.1
            call = recorder.invoke(0, "read")
            now_ms += 1
            recorder.ok(call, 1)
    write_report(path.with_suffix(".html"), load(path), "register")
    return path.with_suffix(".html")


def drawn(hands, fragment, what, canvas):
    hands.look(RECORD)
    hands.look(f"location.hash = '{fragment}'")
    hands.look("null")
    return [rest for identity, *rest in hands.look(what) if identity == canvas]


def test_the_load_sets_the_scale_of_the_throughput(chromium, page):
    (top,), *_ = drawn(chromium.open(page), "from=0&to=41", "texts", "rate")
    assert 10 <= float(top.removesuffix("/s")) <= 25


def test_the_final_reads_have_their_own_scale_when_only_they_are_shown(chromium, page):
    (top,), *_ = drawn(chromium.open(page), "from=40.1&to=40.6", "texts", "rate")
    assert float(top.removesuffix("/s")) > 800


def test_a_slow_request_is_drawn_only_at_its_own_time(chromium, page):
    hands = chromium.open(page)
    marks = drawn(hands, "from=0&to=40", "marks", "latency")
    width = hands.look("latency.clientWidth") - GUTTER - MARGIN
    # The scale runs from 1 ms to 10 s. Grid lines and faults begin at its edges.
    slow = [(x - GUTTER) / width * 40 for x, y, _ in marks if 0 < y < 150 and x > GUTTER]
    assert slow
    assert slow == pytest.approx([PAUSE_MS / 1000] * len(slow), abs=0.25)


@pytest.mark.parametrize("operations_max", [2000, 200], ids=["whole", "summarised"])
def test_a_latency_line_does_not_rise_before_its_fault(
    chromium, tmp_path, monkeypatch, operations_max
):
    """Ten clients send a write every 50 ms. A kill at 2.01 s delays those in flight by a second."""
    monkeypatch.setattr(selection, "OPERATIONS_MAX", operations_max)
    writes = [
        operation(ms + n / 10, "write", 1, process=n, took=1000 if ms == 2000 else 20)
        for ms in (*range(0, 2001, 50), *range(3050, 5000, 50))
        for n in range(10)
    ]
    faults = nemesis(2, "kill", '{"n1" :killed}', took=0.1), nemesis(3, "start", '{"n1" :started}')
    write_report(tmp_path / "page.html", history_of(*writes, *faults), "register")
    hands = chromium.open(tmp_path / "page.html")
    hands.look("""(window.points = [], ["moveTo", "lineTo"].forEach(name =>
      CanvasRenderingContext2D.prototype[name] = function (x, y) {
        if (this.canvas.id === "latency") points.push([name, x, y]);
      }))""")
    for begin, end in ((0, 4), (1.5, 2.5)):
        hands.look(f"points.length = 0, location.hash = 'from={begin}&to={end}'")
        hands.look("null")
        points, width = hands.look("[points, latency.clientWidth]")
        kill = GUTTER + (2.01 - begin) / (end - begin) * (width - GUTTER - MARGIN)
        slow = [(name, x) for name, x, y in points if y < 100]  # the scale is from 10 ms to 1 s
        assert slow[0][0] == "moveTo"
        assert kill - 0.01 <= slow[0][1] < kill + 3


def tip_at(hands, canvas, seconds, y):
    left, top, width = hands.place(canvas)
    hands.mouse("mouseMoved", left + GUTTER + seconds / 40 * (width - GUTTER - MARGIN), top + y)
    return hands.look("tip.hidden ? '' : tip.textContent").splitlines()


def test_the_charts_have_room_and_show_their_values_under_the_pointer(chromium, page):
    hands = chromium.open(page, "#from=0&to=40")
    assert min(hands.look("[rate.clientHeight, latency.clientHeight]")) >= 140
    assert tip_at(hands, "rate", 11, 50) == ["10.0 s to 12.0 s", "ok 10/s · fail 0/s · unknown 0/s"]
    assert tip_at(hands, "rate", 21, 50)[2:] == ["during pause on n1"]
    assert tip_at(hands, "latency", 11, 20)[1:] == ["write: p50 2.00 ms · p99 2.00 ms"]
    assert tip_at(hands, "latency", 20.1, 54)[0] == "#201 write 1 · ok · 1.10 s"


def test_the_key_figure_is_that_of_the_writes_if_only_they_were_unavailable(chromium, tmp_path):
    path, tick = tmp_path / "history.jsonl", 0
    with Recorder(path, lambda: tick * 100 * MS) as recorder:
        for tick in range(30):
            recorder.ok(recorder.invoke(0, "read"), None)
            call = recorder.invoke(0, "write", None)
            if 10 <= tick < 20:
                recorder.fail(call, "read-only")
            else:
                recorder.ok(call, None)
    write_report(tmp_path / "page.html", load(path), "register")
    hands = chromium.open(tmp_path / "page.html")
    assert "writes unavailable1.0 s longest 1.0 s · reads 0.0 s · all operations 0.0 s" in (
        hands.look("document.querySelector('.figures').textContent")
    )


def test_the_outage_is_among_the_key_figures(chromium, page):
    figures = chromium.open(page).look("document.querySelector('.figures').textContent")
    assert "unavailable1.1 s" in figures
