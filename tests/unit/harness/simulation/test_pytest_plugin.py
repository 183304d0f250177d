"""What a test suite of one's own gets from gong: recordings that are judged, and failures that are kept.

Each test runs a small suite, as its owner would.
"""

import subprocess
import sys
from pathlib import Path

import pytest

from gong.harness.testing import failures
from gong.harness.testing.failures import Failures, folder_name
from gong.history import load

pytestmark = pytest.mark.medium

pytest_plugins = ["pytester"]

PLUGIN = ("-p", "no:cacheprovider")

COUNTER = """
class Counter:
    '''Forgets every third addition.'''

    def __init__(self):
        self.sum = self.added = 0

    def add(self, number):
        self.added += 1
        if self.added % 3:
            self.sum += number

    def read(self):
        return self.sum
"""


@pytest.fixture
def suite(pytester: pytest.Pytester) -> pytest.Pytester:
    """A directory with a counter that cannot count."""
    pytester.makepyfile(counter=COUNTER)
    return pytester


def kept(suite: pytest.Pytester, test: str) -> list[str]:
    """What is in the folder of a test."""
    folder = suite.path / "gong-failures" / test
    return sorted(path.name for path in folder.iterdir()) if folder.exists() else []


def test_a_recording_is_checked_when_the_test_ends(suite: pytest.Pytester) -> None:
    suite.makepyfile(
        test_it="""
        from counter import Counter

        def test_two(recording):
            counter = recording(Counter(), model="counter")
            counter.add(1)
            counter.add(1)
            counter.read()

        def test_three(recording):
            counter = recording(Counter(), model="counter")
            for _ in range(3):
                counter.add(1)
            counter.read()
        """
    )
    done = suite.runpytest_inprocess(*PLUGIN)
    done.assert_outcomes(passed=1, failed=1)
    done.stdout.fnmatch_lines(
        [
            "not linearizable: Lost update: a read returned 2, which misses acknowledged adds.",
            "  4. Then a read started and returned 2 (process 0, operation 3).",
            "report: gong-failures/test_it.py-test_three/report.html",
        ]
    )
    assert "Traceback" not in done.stdout.str()
    assert kept(suite, "test_it.py-test_three") == ["history.jsonl", "report.html"]
    assert kept(suite, "test_it.py-test_two") == []
    folder = suite.path / "gong-failures"
    assert (folder / ".gitignore").read_text() == "*\n"
    assert "report.html" in (folder / "README.md").read_text()
    assert len(load(folder / "test_it.py-test_three" / "history.jsonl").operations) == 4


def test_an_assertion_names_the_report_and_the_line_of_the_test(suite: pytest.Pytester) -> None:
    suite.makepyfile(
        test_it="""
        import gong
        from counter import Counter

        def test_counter(recording):
            counter = recording(Counter(), {"add": "add", "read": "read"})
            for _ in range(3):
                counter.add(1)
            counter.read()
            gong.assert_linearizable(recording, gong.find_model("counter"))

        def test_without_a_fixture():
            recorded = gong.record(Counter(), {"add": "add", "read": "read"})
            for _ in range(3):
                recorded.object.add(1)
            recorded.object.read()
            gong.assert_linearizable(recorded, gong.find_model("counter"))
        """
    )
    done = suite.runpytest_inprocess(*PLUGIN, "--tb=short")
    done.assert_outcomes(failed=2)
    done.stdout.fnmatch_lines(
        [
            "test_it.py:9: in test_counter",
            '*gong.assert_linearizable(recording, gong.find_model("counter"))',
            "E *not linearizable: Lost update: a read returned 2*",
            "E   report: gong-failures/test_it.py-test_counter/report.html",
            "E   report: gong-failures/test_it.py-test_without_a_fixture/report.html",
        ],
    )
    assert "assertion.py:" not in done.stdout.str()
    assert "report.html" in kept(suite, "test_it.py-test_without_a_fixture")


def test_a_failure_that_was_expected_is_not_kept(suite: pytest.Pytester) -> None:
    suite.makepyfile(
        test_it="""
        import gong, pytest
        from counter import Counter

        def broken():
            recorded = gong.record(Counter(), {"add": "add", "read": "read"})
            for _ in range(3):
                recorded.object.add(1)
            recorded.object.read()
            gong.assert_linearizable(recorded, gong.find_model("counter"))

        def test_it_is_found():
            with pytest.raises(AssertionError, match="not linearizable"):
                broken()

        @pytest.mark.xfail(strict=True)
        def test_known_bug():
            broken()
        """
    )
    suite.runpytest_inprocess(*PLUGIN).assert_outcomes(passed=1, xfailed=1)
    assert not (suite.path / "gong-failures").exists()


def test_the_recording_is_kept_when_the_test_fails_for_another_reason(
    suite: pytest.Pytester,
) -> None:
    suite.makepyfile(
        test_it="""
        from counter import Counter

        def test_counter(recording):
            counter = recording(Counter(), model="counter")
            for _ in range(3):
                counter.add(1)
            assert counter.read() == 3
        """
    )
    done = suite.runpytest_inprocess(*PLUGIN)
    done.assert_outcomes(failed=1)
    done.stdout.fnmatch_lines(
        [
            "E *assert 2 == 3",
            "recorded history: gong-failures/test_it.py-test_counter/report.html",
            "not linearizable: Lost update: a read returned 2*",
        ]
    )


@pytest.mark.parametrize(
    ("body", "said"),
    [
        (
            'recording(Counter(), {"add": "add"}).add(1)',
            "operations were recorded but never checked: specify a model*",
        ),
        ("recording(Counter())", "*pass a mapping from methods to operations, or specify a model*"),
        ('recording(object(), model="kv")', "*object has no method named after an operation of*"),
        (
            'recording(Counter(), model="counter"); recording({}, model="kv")',
            "*this test already uses model counter*",
        ),
        ('recording(Counter(), model="counter")', "*the history has no operations*"),
    ],
    ids=["no-model", "no-methods", "no-such-methods", "two-models", "nothing-done"],
)
def test_a_recording_that_cannot_be_checked_fails_with_a_clear_error(
    suite: pytest.Pytester, body: str, said: str
) -> None:
    suite.makepyfile(test_it=f"from counter import Counter\ndef test_it(recording):\n    {body}\n")
    done = suite.runpytest_inprocess(*PLUGIN, "--tb=short")
    done.assert_outcomes(failed=1)
    done.stdout.fnmatch_lines([said])
    assert "recording.py:" not in done.stdout.str()


def test_clients_of_threads_and_tasks_have_one_history(suite: pytest.Pytester) -> None:
    """Keys come first; plain threads, asyncio and Trio alike, in a suite that knows of neither."""
    suite.makepyfile(
        test_it="""
        import asyncio, threading
        import trio

        STORED = {}

        class Client:
            def get(self, key): return STORED.get(key)
            def put(self, key, value, timeout=None): STORED[key] = value

        class AsyncClient:
            async def get(self, key): return STORED.get(key)
            async def put(self, key, value): STORED[key] = value

        def test_threads(recording):
            STORED.clear()
            def ask(number):
                client = recording(Client(), model="kv")
                client.put("x", number, timeout=3)
                client.get("x")
            threads = [threading.Thread(target=ask, args=(n,)) for n in range(4)]
            for thread in threads: thread.start()
            for thread in threads: thread.join()
            assert len(recording.operations) == 8
            assert {o.key for o in recording.operations} == {"x"}

        async def ask(recording):
            STORED.clear()
            client = recording(AsyncClient(), model="kv")
            await client.put("x", 1)
            assert await client.get("x") == 1

        def test_asyncio(recording):
            asyncio.run(ask(recording))

        def test_trio(recording):
            trio.run(ask, recording)
        """
    )
    suite.runpytest_inprocess(*PLUGIN).assert_outcomes(passed=3)


def test_fixtures_of_the_same_names_win(suite: pytest.Pytester) -> None:
    suite.makeconftest(
        """
        import pytest

        @pytest.fixture
        def recording(): return "ours"

        @pytest.fixture
        def system(): return "ours"
        """
    )
    suite.makepyfile(test_it="def test_it(recording, system):\n    assert recording == system\n")
    suite.runpytest_inprocess(*PLUGIN).assert_outcomes(passed=1)


@pytest.mark.slow
def test_workers_of_xdist_keep_their_failures_apart(suite: pytest.Pytester) -> None:
    suite.makepyfile(
        test_it="""
        import pytest
        from counter import Counter

        @pytest.mark.parametrize("number", range(8))
        def test_counter(recording, number):
            counter = recording(Counter(), model="counter")
            for _ in range(3 + number):
                counter.add(1)
            counter.read()
        """
    )
    done = suite.runpytest_subprocess(*PLUGIN, "-n", "2")
    done.assert_outcomes(failed=8)
    folder = suite.path / "gong-failures"
    histories = list(folder.glob("*/history.jsonl"))
    assert {len(load(path).operations) for path in histories} == {4 + n for n in range(8)}
    assert [path for path in folder.rglob(".*") if path.name != ".gitignore"] == []


@pytest.mark.slow
def test_seeds_that_failed_are_tried_first_until_they_pass(suite: pytest.Pytester) -> None:
    suite.makepyfile(
        test_it="""
        from pathlib import Path

        async def main(world):
            with open("tried", "a") as file:
                file.write(f"{world.seed} ")
            assert world.seed != 3 or Path("mended").exists()
            return world.seed

        def test_main(simulate_seeds):
            done = simulate_seeds(main, seeds=5)
            assert [each.result for each in done] == [0, 1, 2, 3, 4]
        """
    )
    tried = suite.path / "tried"
    suite.runpytest_inprocess(*PLUGIN).assert_outcomes(failed=1)
    assert tried.read_text() == "0 1 2 3 3 "  # once more for the last events
    seeds = suite.path / "gong-failures" / "test_it.py-test_main" / "seeds.txt"
    assert seeds.read_text() == "3\n"
    tried.unlink()
    suite.runpytest_inprocess(*PLUGIN).assert_outcomes(failed=1)
    assert tried.read_text() == "3 3 "
    tried.unlink()
    (suite.path / "mended").touch()
    suite.runpytest_inprocess(*PLUGIN).assert_outcomes(passed=1)
    assert tried.read_text() == "3 0 1 2 4 "
    assert not seeds.parent.exists()


@pytest.mark.slow
def test_a_history_stays_when_the_test_passes_unless_its_model_accepts_it_now(
    suite: pytest.Pytester,
) -> None:
    suite.makepyfile(
        model="""
        import gong

        class Lax(gong.Model):
            name = "lax"
            operations = ("add", "read")
            initial = 0
            slack = 0

            def step(self, state, action):
                if action.f == "add":
                    return state + action.value
                return state if abs(state - action.output) <= self.slack else gong.ILLEGAL
        """,
        test_it="""
        from pathlib import Path
        from counter import Counter
        from model import Lax

        def test_counter(recording):
            counter = recording(Counter(), model=Lax())
            for _ in range(2 if Path("mended").exists() else 3):
                counter.add(1)
            counter.read()
        """,
    )
    folder = "test_it.py-test_counter"
    suite.runpytest_subprocess(*PLUGIN).assert_outcomes(failed=1)
    (suite.path / "mended").touch()
    done = suite.runpytest_subprocess(*PLUGIN)
    done.assert_outcomes(passed=1)
    done.stdout.fnmatch_lines([f"gong: *test_counter passed, but has failed before*{folder}"])
    assert "history.jsonl" in kept(suite, folder)
    model = suite.path / "model.py"
    model.write_text(model.read_text().replace("slack = 0", "slack = 1"))
    done = suite.runpytest_subprocess(*PLUGIN)
    done.assert_outcomes(passed=1)
    assert "failed before" not in done.stdout.str()
    assert kept(suite, folder) == []


def test_the_folder_is_bounded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(failures, "TESTS_MAX", 3)
    folder = Failures(tmp_path / "kept")
    for number in range(5):
        folder.keep_seeds(f"test_it.py::test_{number}", failed=[number], passed=())
    left = {path.name for path in folder.path.iterdir() if path.is_dir()}
    assert len(left) == 3
    assert "test_it.py-test_4" in left


def test_a_test_has_one_folder_and_no_other_test_has_it() -> None:
    assert folder_name("tests/test_a.py::Test::test_b") == "tests-test_a.py-Test-test_b"
    ids = ["test_a.py::t[a/b]", "test_a.py::t[a-b]", "test_a.py::t[a b]", "test_a.py::" + "t" * 300]
    names = {folder_name(each) for each in ids}
    assert len(names) == len(ids)
    assert all("/" not in name and len(name) < 120 for name in names)


@pytest.mark.slow
def test_a_suite_that_does_not_use_gong_imports_nothing_of_it(pytester: pytest.Pytester) -> None:
    pytester.makepyfile(
        """
        import sys

        def test_it():
            ours = {name for name in sys.modules if name.split(".")[0] in ("gong", "trio", "msgspec")}
            assert ours == {
                "gong", "gong.harness", "gong.harness.simulation", "gong.packages",
                "gong.harness.simulation.pytest_plugin",
            }
        """
    )
    # Other installed plugins, such as that of AnyIO, import Trio themselves.
    only_ours = ("--disable-plugin-autoload", "-p", "gong.harness.simulation.pytest_plugin")
    command = [sys.executable, "-m", "pytest", "-q", *PLUGIN, *only_ours]
    done = subprocess.run(command, cwd=pytester.path, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout


@pytest.mark.slow
def test_pytest_does_not_compile_gong_anew(pytester: pytest.Pytester) -> None:
    pytester.makeconftest(
        """
        import sys

        import pytest

        class AskingAllOthers:
            def find_spec(self, name, path, target=None):
                others = (it for it in sys.meta_path if it is not self and name == "gong.durations")
                return next(filter(None, (it.find_spec(name, path, target) for it in others)), None)

        sys.meta_path.insert(0, AskingAllOthers())
        pytest.register_assert_rewrite("gong.history")  # as it does for the package of a plugin
        """
    )
    pytester.makepyfile(
        """
        import gong.durations
        import gong.history.pairing

        def test_it():
            assert "@pytest_ar" in globals()
            assert "@pytest_ar" not in vars(gong.history.pairing)
        """
    )
    only_ours = ("--disable-plugin-autoload", "-p", "gong.harness.simulation.pytest_plugin")
    command = [sys.executable, "-m", "pytest", "-q", *PLUGIN, *only_ours]
    done = subprocess.run(command, cwd=pytester.path, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout


def test_a_test_that_is_repeated_begins_a_new_history(suite: pytest.Pytester) -> None:
    """As plugins do it that run a failed test once more."""
    suite.makeconftest(
        """
        from _pytest.runner import runtestprotocol

        def pytest_runtest_protocol(item, nextitem):
            runtestprotocol(item, nextitem=nextitem, log=False)
            for report in runtestprotocol(item, nextitem=nextitem, log=False):
                item.ihook.pytest_runtest_logreport(report=report)
            return True
        """
    )
    suite.makepyfile(
        test_it="""
        def test_it(recording):
            class Stored:
                value = None
                def read(self): return self.value
                def write(self, value): self.value = value
            register = recording(Stored(), model="register")
            assert register.read() is None
            register.write(1)
        """
    )
    suite.runpytest_inprocess(*PLUGIN).assert_outcomes(passed=1)
