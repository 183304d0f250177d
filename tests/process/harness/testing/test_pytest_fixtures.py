"""The fixture `system` as suites of others use it: real servers, which end with their test."""

import os
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Final

import pytest

pytestmark = [pytest.mark.process, pytest.mark.slow]
pytest_plugins = ["pytester"]

SERVER: Final = Path(__file__).parents[4] / "docs" / "examples" / "own_server"
PLUGIN: Final = ("-p", "no:cacheprovider")
TIMEOUT_S: Final = 300
"""Of a suite. They take some seconds, and minutes where many share two processors."""


@pytest.fixture
def suite(pytester: pytest.Pytester) -> pytest.Pytester:
    """A directory with the server of docs/databases/tutorial.md, without its bug."""
    for name in ("server.py", "adapter.py"):
        shutil.copy(SERVER / name, pytester.path)
    set_cache(pytester, seconds="0")
    return pytester


def set_cache(suite: pytest.Pytester, *, seconds: str) -> None:
    path = suite.path / "server.py"
    text = path.read_text()
    (line,) = (line for line in text.splitlines() if line.startswith("CACHE_S = "))
    path.write_text(text.replace(line, f"CACHE_S = {seconds}"))


def servers(folder: Path) -> list[int]:
    """Processes that run the server of this folder."""
    found = []
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        try:
            words = path.read_bytes().split(b"\0")
        except OSError:
            continue
        if os.fsencode(folder / "server.py") in words:
            found.append(int(path.parent.name))
    return found


def test_sync_trio_and_asyncio_tests_can_apply_load_and_inject_faults(
    suite: pytest.Pytester,
) -> None:
    suite.makeini("[pytest]\ntrio_mode = true\ngong_system = adapter.py:System\n")
    suite.makepyfile(
        test_it="""
        import asyncio, time
        import pytest, trio
        from adapter import System

        def test_plain(system, recording):
            store = system(System)
            with store.load(clients=4) as played:
                store.kill()
                store.start()
                store.pause()
                time.sleep(0.2)
                store.resume()
                while played.ok < 100:
                    time.sleep(0.01)
            assert [mark.f for mark in recording.annotations] == [
                "kill", "restart", "pause", "resume"
            ]
            assert len(recording.operations) >= 100

        def test_by_hand(system):
            store = system(nodes=2)
            assert store.nodes == (1, 2)
            client = store.client(2)
            client.put("x", 1)
            store.kill(2)
            store.start()
            assert store.client(2).get("x") == 1

        def test_links(system, recording):
            store = system(System, nodes=2, network="proxies")
            client, other = store.client(1), store.client(2)
            client.put("x", 1)
            store.isolate(1, from_clients=True)
            assert other.get("y") is None
            with pytest.raises(TimeoutError):
                client.get("x")
            store.heal()
            assert store.client(1).get("x") == 1
            assert [mark.f for mark in recording.annotations] == ["isolate", "heal"]

        def test_asyncio(system):
            async def main():
                store = system(System)
                client = store.client()
                await asyncio.to_thread(client.put, "x", 1)
                assert await asyncio.to_thread(client.get, "x") == 1
            asyncio.run(main())

        async def test_trio(system):
            async with system.open(System) as store:
                async with store.load(clients=4) as played:
                    store.kill()
                    await store.start()
                    while played.ok < 100:
                        await trio.sleep(0.01)
        """
    )
    done = suite.runpytest_subprocess(*PLUGIN, timeout=TIMEOUT_S)
    done.assert_outcomes(passed=5)
    assert servers(suite.path) == []


def test_each_system_has_a_history_and_each_written_value_is_new(suite: pytest.Pytester) -> None:
    suite.makepyfile(
        test_it="""
        import time
        from adapter import System

        def load(store):
            with store.load(clients=4) as played:
                while played.ok < 100:
                    time.sleep(0.01)

        def test_two_systems(system, recording):
            one, other = system(System), system(System)
            load(one)
            load(other)
            one.client().put("x", 1)
            assert other.client().get("x") is None
            assert one.recording is recording
            assert len(other.recording.operations) >= 100

        def test_two_loads(system, recording):
            store = system(System)
            load(store)
            load(store)
            written = [each.value for each in recording.operations if each.f == "put"]
            assert len(written) == len(set(written))

        def test_the_second_is_judged_as_well(system):
            one, other = system(System), system(System)
            load(one)
            client = other.client()
            client.put("x", 1)
            other.kill()
            (other.node().data / "store.db").unlink()
            other.start()
            other.client().get("x")
        """
    )
    done = suite.runpytest_subprocess(*PLUGIN, "--tb=short", timeout=TIMEOUT_S)
    done.assert_outcomes(passed=2, failed=1)
    folder = "gong-failures/test_it.py-test_the_second_is_judged_as_well"
    done.stdout.fnmatch_lines(
        [
            'not linearizable: Lost write on key "x": the write of 1*',
            f"report: {folder}/report.html",
        ]
    )


def test_a_stale_cache_is_found_and_what_it_did_is_kept(suite: pytest.Pytester) -> None:
    set_cache(suite, seconds="2")  # longer than a busy machine takes for the next read
    shutil.copy(SERVER / "test_server.py", suite.path)
    done = suite.runpytest_subprocess(*PLUGIN, timeout=TIMEOUT_S)
    done.assert_outcomes(failed=1)
    folder = "gong-failures/test_server.py-test_the_store_survives_a_crash"
    done.stdout.fnmatch_lines(["not linearizable: * on key *", f"report: {folder}/report.html"])
    assert '"kill"' in (suite.path / folder / "history.jsonl").read_text()


def test_errors_are_reported_with_the_line_of_the_test(suite: pytest.Pytester) -> None:
    suite.makepyfile(
        test_it="""
        import trio
        from adapter import System

        class Absent(System):
            def command(self, node): return ["sh", "-c", "echo no disk; exit 3"]

        class Wrong(System):
            def client(self, node): return 7

        def test_absent(system):
            system(Absent)

        def test_running(system):
            system(System).start(1)

        def test_wrong(system):
            with system(Wrong).load(): pass

        def test_nobody(system):
            system()

        def test_links(system):
            system(System).isolate()

        def test_trio(system):
            async def main(): system(System)
            trio.run(main)
        """
    )
    done = suite.runpytest_subprocess(*PLUGIN, "--tb=short", timeout=TIMEOUT_S)
    done.assert_outcomes(failed=6)
    done.stdout.fnmatch_lines(
        [
            "*StartError: n1 did not start: no disk",
            "*Misuse: node 1 is already running",
            "*NotJudged: cannot run the workload: *needs a client with get or read*",
            "*UnknownSystem: system: pass an adapter*",
            "*Misuse: this network cannot cut links*",
            "*Misuse: in a Trio test, use: async with system.open(Adapter) as store",
        ]
    )
    assert "/trio/" not in done.stdout.str()


def test_a_server_that_never_works_again_fails_the_test(suite: pytest.Pytester) -> None:
    suite.makeconftest(
        "from gong.harness.run import topology\n"
        "from gong.harness.run.phases import rate_limits\n"
        "topology.Topology.heal_limits = lambda *_: topology.HealLimits(1.0, 1.0)\n"
        "rate_limits.REST_S = 1.0"
    )
    suite.makepyfile(
        test_it="""
        import time
        import adapter

        class Client(adapter.Client):
            is_broken = False

            def ask(self, *question):
                if Client.is_broken:
                    raise OSError("the database is locked")
                return super().ask(*question)

        class System(adapter.System):
            def client(self, node):
                return Client(node.all[0].address())  # one store for all

        def break_last(store, played):
            Client.is_broken = False
            while played.ok < 100:
                time.sleep(0.01)
            store.kill(len(store.nodes))
            Client.is_broken = True

        def test_nothing_is_left_to_blame(system):
            store = system(System)
            with store.load() as played:
                break_last(store, played)
                store.start()

        def test_without_a_majority(system):
            store = system(System, nodes=2)
            with store.load() as played:
                break_last(store, played)
        """
    )
    done = suite.runpytest_subprocess(*PLUGIN, "--tb=short", timeout=TIMEOUT_S)
    done.stdout.fnmatch_lines(
        ["*NoAnswer: n1 did not serve the final reads *; *: the database is locked*"]
    )
    done.assert_outcomes(passed=1, failed=1)


def test_nothing_is_left_after_an_interrupt(suite: pytest.Pytester) -> None:
    suite.makepyfile(
        test_it="""
        import time
        from adapter import System

        def test_it(system):
            with system(System).load():
                open("loading", "w").close()
                while True:  # a signal that comes just before a sleep is heard after it
                    time.sleep(0.1)
        """
    )
    command = [sys.executable, "-m", "pytest", "-q", *PLUGIN]
    with subprocess.Popen(command, cwd=suite.path, stdout=subprocess.PIPE) as running:
        try:
            deadline = time.monotonic() + TIMEOUT_S
            while not (suite.path / "loading").exists():
                assert running.poll() is None
                assert time.monotonic() < deadline
                time.sleep(0.05)
            assert servers(suite.path) != []
            running.send_signal(signal.SIGINT)
            said, _ = running.communicate(timeout=TIMEOUT_S)
        finally:
            running.kill()  # does nothing to one that has ended
    assert b"KeyboardInterrupt" in said
    assert servers(suite.path) == []


@pytest.mark.parametrize("nodes", [1, 2])
def test_no_success_is_expected_while_the_only_node_is_down(suite, nodes):
    suite.makepyfile(
        test_it=f"""
        from adapter import System

        def test_crash(system):
            store = system(System, nodes={nodes})
            store.client(1).put("x", 1)
            store.kill(1)
            store.start()
            assert store.client(1).get("x") == 1
        """
    )
    done = suite.runpytest_subprocess(*PLUGIN, timeout=TIMEOUT_S)
    done.assert_outcomes(passed=1)
    assert ("not tested: requests during kill" in done.stdout.str()) == (nodes > 1)


def test_a_known_failure_passes_and_a_crash_at_the_stop_does_not(suite):
    server = suite.path / "server.py"
    crash = (
        "signal.signal(15, lambda *_: os.kill(os.getpid(), 11 if os.path.exists('crash') else 9))"
    )
    server.write_text(f"import os, signal\n{crash}\n{server.read_text()}")
    suite.makepyfile(
        test_it="""
        from adapter import System

        def test_known(system):
            store = system(System, known_failure="lost write after kill")
            store.client().put("x", 1)
            store.kill()
            (store.node().data / "store.db").unlink()
            store.start()
            store.client().get("x")

        def test_crash(system):
            store = system(System)
            store.client().put("x", 1)
            store.client().get("x")
            (store.node().data / "crash").touch()

        def test_own_assertion(recording):
            recording({"x": None}, model="kv").get("x")
            assert False
        """
    )
    done = suite.runpytest_subprocess(*PLUGIN, "--tb=short", timeout=TIMEOUT_S)
    done.assert_outcomes(passed=2, failed=1, errors=1)
    done.stdout.fnmatch_lines(["*FAILED: crash: *SIGSEGV*", "*test_known: *"])
    assert "known failure: Lost write" in done.stdout.str()
    reports = [*suite.path.glob("gong-failures/*/report.html")]
    assert [each.read_text().count('class="verdict bad"') for each in reports] == [1, 1]


@pytest.mark.skipif(pytest.version_tuple < (9,), reason="the fixture `subtests` needs pytest 9")
def test_a_load_in_a_fixture_or_in_subtests_gets_the_right_verdict(suite):
    suite.makepyfile(
        """
        import pytest
        import gong
        from adapter import System

        def write_new_key(context):
            return gong.Request("put", f"k{context.serial}", "v")

        def read_all(keys):
            return [gong.Request("get", key) for key in keys]

        @pytest.fixture
        def busy(system):
            store = system(System)
            with store.load(gong.Workload(write_new_key, model="kv", final=read_all), rate=50):
                yield store

        @pytest.mark.parametrize("loses_data", [False, True])
        def test_fixture(busy, loses_data):
            busy.kill()
            if loses_data:
                (busy.node().data / "store.db").unlink()
            busy.start()

        def test_subtests(system, subtests):
            store = system(System)
            for number in range(2):
                with subtests.test(number=number):
                    store.client().put("x", number)
                    store.client().get("x")
        """
    )
    done = suite.runpytest_subprocess(*PLUGIN, "--tb=short", timeout=TIMEOUT_S)
    done.assert_outcomes(passed=3, errors=1)
    done.stdout.fnmatch_lines(["*ERROR at teardown of test_fixture?True?*", "*Lost write*"])
