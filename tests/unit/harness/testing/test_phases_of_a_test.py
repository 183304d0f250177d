"""Operations are judged wherever a pytest test records them: in fixtures, its body or subtests."""

from itertools import product

import pytest

pytest_plugins = ["pytester"]

SUITE = """
import pytest

class Register:
    value, is_broken = None, False
    def write(self, value): self.value = value
    def read(self): return -1 if self.is_broken else self.value

@pytest.fixture
def use(recording, broken):
    register = Register()
    recorded = recording(register, model="register")
    def use(phase):
        register.is_broken = phase == broken
        recorded.write(phase)
        recorded.read()
    use("set-up")
    yield use
    use("teardown")

@pytest.mark.parametrize("broken", [{broken!r}])
def test(use, request):
    use("body")
    for phase in {subtests!r}:
        with request.getfixturevalue("subtests").test(phase):
            use(phase)
"""
PHASES = [None, "set-up", "body", "teardown"]
CASES = [*product(PHASES, [(), ("first", "second")]), ("second", ("first", "second"))]


@pytest.mark.slow
@pytest.mark.parametrize(("broken", "subtests"), CASES)
def test_a_wrong_result_in_any_phase_fails_the_test(pytester, broken, subtests):
    if subtests and pytest.version_tuple < (9,):
        pytest.skip("the fixture `subtests` needs pytest 9")
    pytester.makepyfile(SUITE.format(broken=broken, subtests=subtests))
    done = pytester.runpytest_inprocess("-p", "no:cacheprovider")
    assert done.ret == (1 if broken else 0)
    assert len([*pytester.path.glob("gong-failures/*/report.html")]) == bool(broken)


@pytest.mark.slow
@pytest.mark.parametrize(
    "step",
    [
        "gong.checker.stages.explanation._with_origin",
        "gong.harness.timeline.fault_context.with_damage",
        "gong.harness.report.stored.render",
    ],
)
def test_a_bug_in_gong_loses_neither_the_violation_nor_its_history(pytester, break_step, step):
    break_step(step)
    pytester.makepyfile(SUITE.format(broken="body", subtests=()).replace("-1", "'set-up'"))
    done = pytester.runpytest_inprocess("-p", "no:cacheprovider")
    assert done.ret == 1
    done.stdout.fnmatch_lines(["*not linearizable*"])
    assert "this is a bug in gong" in done.stdout.str() + done.stderr.str()
    assert len([*pytester.path.glob("gong-failures/*/history.jsonl")]) == 1


OUTLIVING = """
@pytest.fixture
def at_the_end():
    calls = []
    yield calls.append
    calls.pop()()

@pytest.mark.parametrize("broken", [{broken!r}])
def test(at_the_end, use):
    at_the_end(lambda: use("last"))
"""


@pytest.mark.slow
@pytest.mark.parametrize("broken", [None, "last"])
def test_a_fixture_may_outlive_the_recording(pytester, broken):
    fixtures = SUITE.partition("@pytest.mark.parametrize")[0]
    pytester.makepyfile(fixtures + OUTLIVING.format(broken=broken))
    done = pytester.runpytest_inprocess("-p", "no:cacheprovider")
    done.assert_outcomes(passed=1, errors=int(bool(broken)))
