"""Options and Hypothesis settings of all tests."""

import gc
import os
import signal
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path
from pkgutil import walk_packages
from typing import Final

import pytest
from hypothesis import HealthCheck, settings, strategies
from hypothesis.internal.conjecture import providers

import gong
from gong.checker.errors import UnsupportedError
from tests.support.lazy_imports import resolve_lazy_imports
from tests.support.needed import is_missing

pytest_plugins = [
    "tests.support.fast_rule",
    "tests.support.groups",
    "tests.support.needed",
    "tests.support.tries",
]

_EXAMPLES_MAX: Final = 50

# Deadlines depend on the machine, not on the code. Every run tries the same examples, so that a
# test fails only after a change; `--hypothesis-profile explore` tries new ones.
settings.register_profile(
    "gong",
    derandomize=True,
    deadline=None,
    max_examples=_EXAMPLES_MAX,
    print_blob=True,
    suppress_health_check=[HealthCheck.too_slow],
)
settings.register_profile("explore", settings.get_profile("gong"), derandomize=False)
settings.load_profile("gong")

# Hypothesis would parse every module of gong for constants to try. That takes seconds in each worker, and
# makes a test's examples depend on what other tests have imported. It has no setting for this.
providers.is_local_module_file = lambda _: False
providers.constants_from_imports = lambda _: providers.Constants()

# pytest keeps many objects for each test, and with Python's default the collector would walk them again and again.
gc.set_threshold(20_000)

if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
    # A shell's background jobs ignore Ctrl-C, and so would all processes that tests start and interrupt.
    signal.signal(signal.SIGINT, signal.default_int_handler)
if hasattr(signal, "SIGHUP") and signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:
    # The same holds under nohup. A signal that is caught has its default action in child processes.
    signal.signal(signal.SIGHUP, lambda *_: None)


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--rewrite",
        action="store_true",
        help="write into the golden files what is printed now; then read the diff",
    )


@pytest.hookimpl(wrapper=True)
def pytest_collection():
    """Keep the garbage collector away from the collected tests, which live until the end."""
    gc.disable()
    try:
        collected = yield
        resolve_lazy_imports()
        return collected
    finally:
        gc.freeze()
        gc.enable()


def pytest_runtest_setup(item):
    """Import gong before pytester starts. It forgets what its test imports, which would leave two copies."""
    if "pytester" not in getattr(item, "fixturenames", ()):
        return
    for package in ("gong.history", "gong.checker", "gong.harness.testing", "gong.harness.report"):
        for module in walk_packages(import_module(package).__path__, f"{package}."):
            import_module(module.name)
    for name in gong.__all__:
        getattr(gong, name)
    resolve_lazy_imports()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call():
    """Skip a test that asks for the native engine if gong was installed without a compiler."""
    try:
        return (yield)
    except UnsupportedError as error:
        if "has no native engine" in str(error) and find_spec("gong.checker._native") is None:
            is_missing("no native engine in this build")
        raise


@pytest.hookimpl(trylast=True)
def pytest_runtest_teardown(item, nextitem):
    """Keep the garbage collector away from what a file's tests have left, such as imported modules.

    A collection would otherwise take half a second, perhaps in the middle of a test with a time limit.
    """
    if nextitem is not None and nextitem.path != item.path:
        gc.collect()
        gc.freeze()


@pytest.fixture(scope="session", autouse=True)
def _session(tmp_path_factory):
    """Prepares all tests. It is a single fixture, because pytest looks up each one for every test."""
    # Hypothesis takes seconds to build its tables in a new checkout, which must not count against a test.
    strategies.text().validate()
    with pytest.MonkeyPatch.context() as patch:
        # The models and the set-ups of tests stay out of the developer's own state and cache.
        patch.setenv("XDG_STATE_HOME", str(tmp_path_factory.mktemp("state")))
        patch.setenv("XDG_CACHE_HOME", str(tmp_path_factory.mktemp("cache")))
        # A proof that the verifier rejects fails the test, also in the commands that it starts.
        patch.setenv("GONG_STRICT_PROOFS", "1")
        # So does an exception in a step after a verdict, which users only see on stderr.
        patch.setenv("GONG_STRICT_BUGS", "1")
        yield


@pytest.fixture
def wrong_proofs(monkeypatch):
    """Lets the verifier reject a proof as it does for users, in a test whose model or engine is wrong."""
    monkeypatch.delenv("GONG_STRICT_PROOFS")


@pytest.fixture
def break_step(monkeypatch):
    """Makes gong's own code raise where it calls the named function, and lets it go on as for users."""
    monkeypatch.delenv("GONG_STRICT_BUGS")
    # A function of a test would count as the user's code.
    return lambda name: monkeypatch.setattr(name, None)


@pytest.fixture
def image_cache(tmp_path_factory, monkeypatch):
    """Gives the test an empty cache of unpacked images, instead of the developer's own."""
    home = tmp_path_factory.mktemp("cache")
    monkeypatch.setenv("XDG_CACHE_HOME", str(home))
    return home / "gong" / f"images-{os.geteuid()}"


@pytest.fixture
def rewrite(request: pytest.FixtureRequest) -> bool:
    """Whether golden files are to be rewritten."""
    return bool(request.config.getoption("--rewrite"))


@pytest.fixture
def golden_root() -> Path:
    return Path(__file__).parent / "golden" / "testdata"
