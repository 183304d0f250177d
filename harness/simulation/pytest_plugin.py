"""Pytest fixtures for testing your own systems, objects and Trio programs.

    def test_reads_are_never_stale(recording):
        store = recording(Client(), model="kv")    # use from threads or tasks; checked at the end

    def test_writes_survive(system):
        store = system(Adapter, nodes=3)           # real processes, as with `gong run --system`
        with store.load():                         # background clients, which are also checked
            store.kill(1)
            store.start(1)

    def test_what_was_acknowledged_survives(simulate_seeds):
        simulate_seeds(main)                       # main(world), for seeds 0 … 19

The histories and seeds of failed tests are saved in the folder `gong-failures`.

An entry point loads this module into every pytest run where gong is installed, including runs that
do not use gong. It therefore imports only pytest (Trio, the checker and the simulator come with the
first fixture that needs them). These imports are inside functions, because pytest looks at every name
of a plugin, which would perform a lazy import.
"""

import sys
from argparse import ArgumentTypeError
from collections.abc import Awaitable, Callable, Generator, Iterator, Sequence
from contextlib import suppress
from datetime import date
from functools import partial
from importlib.machinery import ModuleSpec
from pathlib import Path
from types import ModuleType
from typing import TYPE_CHECKING, Any, Final
from weakref import WeakKeyDictionary, WeakSet

import pytest

if TYPE_CHECKING:
    from pluggy import Result

    from gong.harness.simulation.programs import Simulated, Simulation
    from gong.harness.testing.evidence import Evidence
    from gong.harness.testing.recording import SharedRecording
    from gong.harness.testing.systems import Systems

SEEDS: Final = 20

_VIRTUAL_TIME: Final = "gong_virtual_time"
_EVENTS: Final = 40
"""The number of final events to show from a failed run."""

_EVIDENCE: Final[WeakKeyDictionary[pytest.Item, Evidence]] = WeakKeyDictionary()
"""What each running test has recorded."""
_RETURNED: Final[WeakSet[pytest.Item]] = WeakSet()
"""The tests whose function has just ended. Any other report of a call is that of a subtest."""
_IN_TEARDOWN: Final[WeakKeyDictionary[pytest.Item, str]] = WeakKeyDictionary()
"""The remarks on each test that has passed only during its teardown."""


class _WithoutRewriting:
    """Finds gong's modules as if pytest were absent, so that their bytecode is used.

    pytest would compile them anew, to rewrite the assertions in the whole package of a plugin.
    """

    def __init__(self) -> None:
        self._wanted: set[str] = set()
        """The modules that are being looked for. Another finder may ask all finders in turn."""

    def find_spec(
        self, name: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if not name.startswith("gong.") or name in self._wanted:
            return None
        finders = (it for it in sys.meta_path if not hasattr(it, "mark_rewrite"))
        self._wanted.add(name)
        try:
            return next(filter(None, (it.find_spec(name, path, target) for it in finders)), None)
        finally:
            self._wanted.remove(name)


def pytest_load_initial_conftests(early_config: pytest.Config) -> None:
    """Keep pytest from compiling gong, which a `conftest.py` may import."""
    sys.meta_path.insert(0, finder := _WithoutRewriting())
    early_config.add_cleanup(partial(sys.meta_path.remove, finder))


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the options for seeds, the default system and the folder for failures."""
    group = parser.getgroup("simulation")
    group.addoption(
        "--simulation-seeds", type=int, help="number of seeds that `simulate_seeds` runs"
    )
    group.addoption("--simulation-seed", type=int, help="run only this seed in `simulate_seeds`")
    parser.getgroup("gong").addoption(
        "--gong-seed", type=int, help="seed for the requests of the fixture `system`"
    )
    parser.getgroup("gong").addoption(
        "--gong-date",
        type=_day,
        metavar="YYYY-MM-DD",
        help="day on which tests in virtual time start (default: tomorrow in UTC)",
    )
    parser.addini(
        "gong_system",
        "the system that `system()` starts by default, written as for `gong run --system`",
        default="",
    )
    parser.addini(
        "gong_failures",
        "folder for the histories and seeds of failed tests, relative to the root directory",
        default="gong-failures",
    )


def _day(text: str) -> date:
    with suppress(ValueError):
        if (day := date.fromisoformat(text)).year in range(1971, 2101):
            return day
    raise ArgumentTypeError(f"expected YYYY-MM-DD in the years 1971 to 2100, but got {text!r}")


@pytest.hookimpl(hookwrapper=True, tryfirst=True, specname="pytest_runtest_call")
def pytest_end_of_call(item: pytest.Item) -> Iterator[None]:
    """Note that the test has returned, after all other wrappers of the call."""
    yield
    _RETURNED.add(item)


def pytest_configure(config: pytest.Config) -> None:
    """Declare the marker for virtual time."""
    config.addinivalue_line(
        "markers",
        f"{_VIRTUAL_TIME}: run the test and its servers deterministically, in virtual time",
    )


@pytest.hookimpl(hookwrapper=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> Iterator[None]:
    """Replace the tests that must run in virtual time, after other plugins have selected them."""
    yield
    for index, item in enumerate(items):
        if item.get_closest_marker(_VIRTUAL_TIME):
            from gong.harness.testing.supervised import stand_in_for  # noqa: PLC0415 - see above

            items[index] = stand_in_for(item)


@pytest.fixture
def recording(request: pytest.FixtureRequest) -> Iterator[SharedRecording]:
    """Record a client's operations, and check them when the test ends.

    Use it as `recording(client, model="kv")`. The recording includes the clients of the test's
    first system. Each further system has its own `store.recording`.
    """
    yield _evidence(request.node).recording
    _judge_rest(request.node, may_defer=True)


@pytest.fixture
def system(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Systems]:
    """Start a system from its adapter, as in `system(Adapter, nodes=3)`, until the test ends."""
    from gong.harness.testing.systems import Systems  # noqa: PLC0415 - see above

    def end_session(signal_name: str) -> None:
        # The test may catch the KeyboardInterrupt, or Trio may wrap it in an exception group.
        request.session.shouldstop = f"received {signal_name}"

    _give_trio_test_a_clock(request.node)
    configured = request.config.getini("gong_system")
    with Systems(
        _evidence(request.node),
        tmp_path_factory.mktemp,
        default=configured,
        seed=request.config.getoption("--gong-seed"),
        on_signal=end_session,
    ) as systems:
        yield systems
        _judge_rest(request.node, may_defer=False)


def _give_trio_test_a_clock(item: pytest.Item) -> None:
    """Let a test of pytest-trio run on the clock that notices gong's pauses, unless it has its own."""
    import trio  # noqa: PLC0415 - see above

    from gong.harness.testing.loop import run_noticing_pauses  # noqa: PLC0415

    if not (item.get_closest_marker("trio") and item.config.pluginmanager.has_plugin("trio")):
        return
    runs = [
        marker.kwargs["run"] for marker in item.iter_markers("trio") if marker.kwargs.get("run")
    ]
    if runs or item.config.getini("trio_run") == "trio":
        run = partial(run_noticing_pauses, runs[0] if runs else trio.run)
        item.add_marker(pytest.mark.trio(run=run), append=False)


@pytest.fixture
def simulate_seeds(request: pytest.FixtureRequest) -> SimulateSeeds:
    """Run a simulation once for each of several seeds. See `gong.simulate`."""
    return SimulateSeeds(
        only=request.config.getoption("--simulation-seed"),
        count=request.config.getoption("--simulation-seeds"),
        evidence=_evidence(request.node),
    )


def _evidence(test: pytest.Item) -> Evidence:
    """Return what this test has recorded so far."""
    from gong.harness.testing.evidence import Evidence  # noqa: PLC0415 - see above
    from gong.harness.testing.failures import Failures  # noqa: PLC0415

    if test not in _EVIDENCE:
        folder = Path(test.config.rootpath, test.config.getini("gong_failures"))
        _EVIDENCE[test] = Evidence(test.nodeid, Failures(folder))
    return _EVIDENCE[test]


@pytest.hookimpl(trylast=True)
def pytest_runtest_call(item: pytest.Item) -> None:
    """Check what a test has recorded, right after its body has passed, so that it fails like any other test."""
    __tracebackhide__ = True
    if item in _EVIDENCE and (said := _failure_of(_EVIDENCE[item], _EVIDENCE[item].judge)):
        # A traceback would not help, because the cause is in the history.
        pytest.fail(said, pytrace=False)


@pytest.hookimpl(trylast=True)
def pytest_runtest_teardown(item: pytest.Item) -> None:
    """Check what was recorded by fixtures that began before gong's own, and so have outlived them."""
    __tracebackhide__ = True
    if item in _EVIDENCE:
        _judge_rest(item, may_defer=False)


def _judge_rest(item: pytest.Item, *, may_defer: bool) -> None:
    """Check what the fixtures that have just been torn down have recorded."""
    __tracebackhide__ = True
    evidence = _evidence(item)
    if not evidence.has_rest():
        return
    was_deferred = evidence.is_deferred
    if said := _failure_of(evidence, partial(evidence.judge_rest, may_defer=may_defer)):
        pytest.fail(f"{said}\n{_finish(evidence, has_failed=True)}".strip(), pytrace=False)
    if was_deferred and not evidence.is_deferred:
        _IN_TEARDOWN[item] = _finish(evidence, has_failed=evidence.has_failed_part)


def _finish(evidence: Evidence, *, has_failed: bool) -> str:
    """Save or remove the evidence, and return the remarks on the test."""
    try:
        said = evidence.finish(has_failed=has_failed)
        return f"{said}\n{evidence.describe_runs(has_failed=has_failed)}".strip()
    except Exception as why:  # the test's own failure is more important
        return f"could not save the test's recordings: {type(why).__name__}: {why}"


def _failure_of(evidence: Evidence, judge: Callable[[], None]) -> str | None:
    from gong.checker.assertion import ConsistencyError  # noqa: PLC0415 - see above
    from gong.harness.testing.errors import NotJudged, RunFailed  # noqa: PLC0415
    from gong.harness.testing.failures import shown  # noqa: PLC0415

    try:
        judge()
    except ConsistencyError as error:
        (report,) = evidence.explain(error)
        return f"{error}\nreport: {shown(report)}"
    except (NotJudged, RunFailed) as why:
        return str(why)
    return None


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, Result[pytest.TestReport]]:
    """Add the paths of violation reports to the failure, and write them if the test failed."""
    is_of_test = item in _RETURNED
    _RETURNED.discard(item)
    error = None if call.excinfo is None else call.excinfo.value
    if call.when == "call" and error is not None and "gong.checker.assertion" in sys.modules:
        _name_reports(_evidence(item), error)
    outcome = yield
    evidence = _EVIDENCE.get(item)
    if call.when == "teardown":
        _EVIDENCE.pop(item, None)  # it may be large, and the same test may run again
    if outcome.excinfo is not None:
        return
    report, said = outcome.get_result(), _IN_TEARDOWN.pop(item, "")
    if is_of_test:
        report.sections += getattr(item, "relayed_sections", ())
    if evidence and call.when == "call" and not is_of_test:
        evidence.has_failed_part |= report.failed
    if evidence and is_of_test and not evidence.is_deferred:
        said = _finish(evidence, has_failed=report.failed or evidence.has_failed_part)
    if said:
        report.sections.append(("gong", said))


def pytest_terminal_summary(
    terminalreporter: pytest.TerminalReporter, config: pytest.Config
) -> None:
    """Show the warnings of the tests that passed, and which of them have failed before."""
    for report in (*terminalreporter.getreports("passed"), *terminalreporter.getreports("")):
        for title, text in report.sections:
            if title == "gong":
                terminalreporter.line(f"gong: {report.nodeid}: {text}")
    folder = Path(config.rootpath, config.getini("gong_failures"))
    if not folder.is_dir():
        return
    from gong.harness.testing.failures import Failures  # noqa: PLC0415 - see above

    failures = Failures(folder)
    for report in terminalreporter.getreports("passed"):
        path = failures.of(report.nodeid)
        if (path / "history.jsonl").exists():
            terminalreporter.line(
                f"gong: {report.nodeid} passed, but has failed before; the history of that "
                f"failure is in {path.relative_to(config.rootpath)}"
            )


def _name_reports(evidence: Evidence, error: BaseException) -> None:
    from gong.harness.testing.failures import shown  # noqa: PLC0415 - see above

    for report in evidence.explain(error):
        named = f"report: {shown(report)}"
        if named not in str(error):
            error.add_note(named)


class SimulateSeeds:
    """The `simulate_seeds` fixture. A test may call it several times."""

    def __init__(
        self, *, only: int | None, count: int | None, evidence: Evidence | None = None
    ) -> None:
        self._only = only
        self._count = count
        self._evidence = evidence

    def __call__(
        self,
        main: Callable[[Simulation], Awaitable[Any]],
        *,
        seeds: int = SEEDS,
        **named: Any,  # noqa: ANN401 - as `simulate` takes them
    ) -> list[Simulated[Any]]:
        """Run `main(world)` once for each seed in `range(seeds)`, and return the results.

        The options `--simulation-seeds` and `--simulation-seed` override `seeds`. Seeds that failed
        in the test's previous run are tried first, unless the options exclude them. Other keyword
        arguments are passed to `gong.simulate`.
        """
        count = seeds if self._count is None else self._count
        wanted = range(count) if self._only is None else [self._only]
        known = [] if self._evidence is None else self._evidence.known_seeds
        if self._only is not None or self._count is not None:
            known = [seed for seed in known if seed in wanted]
        done = {}
        for seed in dict.fromkeys([*known, *wanted]):
            done[seed] = self._run(main, seed, named)
        return [done[seed] for seed in wanted]

    def _run(
        self,
        main: Callable[[Simulation], Awaitable[Any]],
        seed: int,
        named: dict[str, Any],
    ) -> Simulated[Any]:
        from gong.harness.simulation.programs import Hung, simulate  # noqa: PLC0415 - see above

        try:
            simulated = simulate(main, seed=seed, **named)
        except (Exception, Hung) as error:
            if self._evidence is not None:
                self._evidence.seeds_failed.append(seed)
            error.add_note(f"to rerun only this seed: pytest --simulation-seed={seed}")
            error.add_note(_last_events(main, seed, dict(named)))
            raise
        if self._evidence is not None:
            self._evidence.seeds_passed.add(seed)
        return simulated


def _last_events(
    main: Callable[[Simulation], Awaitable[Any]], seed: int, named: dict[str, Any]
) -> str:
    """Run the seed again with tracing, and format the last events."""
    from gong.harness.simulation.programs import Hung, simulate  # noqa: PLC0415 - see above
    from gong.harness.simulation.programs.trace import Trace  # noqa: PLC0415

    trace = named["trace"] = Trace(is_kept=True)
    try:
        simulate(main, seed=seed, **named)
    except Exception, Hung:
        lines = [
            f"{event.at / 1e9:12.6f}  {event.host:12} {event.kind:8} {event.peer} {event.text}"
            for event in trace.events[-_EVENTS:]
        ]
        return "\n".join(["the last events:", *lines])
    return (
        "The second run of this seed did not fail, so the program depends on something other "
        "than the seed."
    )
