"""The limits of histories that show little: only valid refusals, or only their beginning."""

import pytest

from gong.harness.stats.limits import judge
from gong.harness.stats.sources import Source
from gong.harness.stats.summary import Limits, measure
from gong.history import load


@pytest.mark.parametrize("limits", [Limits(unavailable_s=10), Limits(recovery_s=10)])
@pytest.mark.parametrize("held_s", [5, 45])
def test_a_lock_that_nobody_gets_after_a_kill_is_a_note(tmp_path, limits, held_s):
    lines = []
    for second in range(60):
        if f := {5: "kill", 8: "start"}.get(second):
            head = f":time {second * 10**9}, :type :info, :process :nemesis, :f :{f}"
            lines += [f"{{{head}, :value nil}}", f'{{{head}, :value {{"n1" :done}}}}']
        outcome = "fail" if 5 <= second < 5 + held_s else "ok"
        for ms, kind in (1, "invoke"), (9, outcome):
            time = second * 10**9 + ms * 10**6
            lines.append(f"{{:time {time}, :type :{kind}, :process 0, :f :acquire, :value nil}}")
    (path := tmp_path / "history.edn").write_text("\n".join(lines))
    found = measure(Source(name=""), load(path), is_compared=False, is_plotted=False, limits=limits)
    assert judge([found], [], limits).outcome == "passed"
    warnings = [each[:33] for each in found.summary.warnings if "succeeded for" in each]
    assert warnings == (["no operation succeeded for 45.0 s"] if held_s > 10 else [])


@pytest.mark.parametrize(("end", "outcome"), [("]", "passed"), ("", "undecided")])
def test_a_truncated_file_cannot_show_that_a_limit_was_kept(tmp_path, end, outcome):
    events = (
        f"{{:time {ms * 10**6}, :type :{kind}, :process 0, :f :write, :value 1}}"
        for ms, kind in ((1, "invoke"), (9, "ok"))
    )
    (path := tmp_path / "history.edn").write_text("[" + "\n".join(events) + end + "\n")
    limits = Limits(unavailable_s=1)
    found = measure(Source(name=""), load(path), is_compared=False, is_plotted=False, limits=limits)
    assert judge([found], [], limits).outcome == outcome
