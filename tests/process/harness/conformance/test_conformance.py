"""`gong run --conformance`: adapters that break a rule are caught, and told what to do."""

import json
import sys
from pathlib import Path
from random import Random

import pytest

from gong.harness.cluster.interface import System
from gong.harness.cluster.network.namespaces import why_not
from gong.harness.conformance.rules import RULES, Finding, examine
from tests.support.processes import gong, processes_naming
from tests.support.programs import bad_adapters as bad

pytestmark = [pytest.mark.process, pytest.mark.slow]

STORE = "tests.support.programs.small_store:System"
ALWAYS = ("the system starts", "methods return what the model says")


async def found(system: System, tmp_path: Path, rule: str, network=None) -> Finding:
    """What becomes of one rule; those that others rest on are tried, too."""
    rules = {name: method for name, method in RULES.items() if name in (*ALWAYS, rule)}
    findings = await examine(
        system, directory=tmp_path, network=network, random=Random(), rules=rules
    )
    assert processes_naming(tmp_path) == {} or isinstance(system, bad.StartsElsewhere)
    (finding,) = (finding for finding in findings if finding.rule == rule)
    return finding


@pytest.mark.parametrize(
    ("system", "rule", "says"),
    [
        (bad.DeafToPorts, "the system starts", ", which is node.address() for n1"),
        (bad.Broken, "the system starts", "adapter's is_healthy() raised AttributeError"),
        (bad.DeafToPortsAndSure, "servers listen at the ports they are given", "node.port()"),
        (bad.ElsewhereInFiles, "servers write into the folders they are given", "data/values"),
        (bad.Silent, "what servers print is in the log", "output of n1 goes to /dev/null"),
        (bad.EmptyForMissing, "methods return what the model says", "returned '': return None"),
        (bad.Bytes, "methods return what the model says", "with the same type"),
        (bad.MuteCas, "methods return what the model says", "returned None: return True"),
        (bad.ClosesOnce, "closing a client twice is harmless", "closing a client twice raised"),
        (bad.NeverSure, "a refused connection is definite", "add ConnectionRefusedError to"),
        (bad.TooSure, "a missing answer is not definite", "remove TimeoutError from"),
        (bad.TooSure, "a reset connection is not definite", "Error from `definite`"),
        (bad.TooSureOfSlow, "a reset connection is not definite", "Error from `definite`"),
        (bad.Patient, "a missing answer is not definite", "never returns, even after close()"),
        (bad.DoesNotWait, "a missing answer is not definite", "wait for the response"),
        (bad.OnlyConnects, "is_healthy is false for a paused or dead node", "while it was paused"),
        (bad.AlwaysHealthy, "is_healthy is false for a paused or dead node", "which was killed"),
        (bad.AllLead, "one node at most leads, and it is up", "n1 and n2 at the same time"),
        (bad.OneLeads, "one node at most leads, and it is up", "true for n1, which was killed"),
        (bad.NobodyLeads, "one node at most leads, and it is up", "false for every node"),
        (bad.Forgets, "killed nodes start again with their data", "get returned None"),
        (bad.StartsOnce, "killed nodes start again with their data", "n1 did not start"),
    ],
    ids=lambda value: value.__name__ if isinstance(value, type) else None,
)
async def test_a_broken_rule_is_reported_with_a_remedy(
    tmp_path: Path, system: type[System], rule: str, says: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    # These adapters know at once who leads, or never will.
    monkeypatch.setattr("gong.harness.conformance.rules.LEADER_TIMEOUT_S", 1.0)
    finding = await found(system(), tmp_path, rule)
    assert finding.result == "wrong", finding
    assert finding.says is not None
    assert says in finding.says


@pytest.mark.parametrize(
    ("system", "says"),
    [
        (bad.StartsElsewhere(), "something is still listening on its port"),
        (bad.HelpedFromElsewhere(), "still running in its data directory"),
    ],
)
async def test_a_process_that_gong_did_not_start_survives_a_kill(
    tmp_path: Path, system: bad.StartsElsewhere, says: str
) -> None:
    try:
        finding = await found(system, tmp_path, "a kill leaves nothing")
    finally:
        for process in system.started:
            process.kill()
            process.wait()
    assert finding.result == "wrong"
    assert says in (finding.says or "")


class FindsThePrimary(bad.System):
    """Its driver needs the address that it is given only to learn the server's own address."""

    def command(self, node):
        self.advertised = node.address()
        return super().command(node)

    def client(self, node):
        seed = bad.Client(node.address())
        seed.get("topology")
        seed.close()
        return bad.Client(self.advertised)


class AdvertisesItself(bad.System):
    """Its nodes start only if they reach their peers at the peers' own addresses."""

    nodes = 2

    def command(self, node):
        is_direct = all(node.way_to(other) == other.address() for other in node.others)
        return super().command(node) if is_direct else ["false"]


class OnlyTheSecondServes(bad.System):
    nodes = 2

    def client(self, node):
        if node.number == 1:
            return type("Secondary", (), {"get": self.refuse, "put": self.refuse})()
        return super().client(node)

    def refuse(self, *_):
        raise LookupError("not the primary")


class OnlyTheSecondConnects(OnlyTheSecondServes):
    def client(self, node):
        if node.number == 1:
            raise RuntimeError("the server is in hot standby mode")
        return super().client(node)


@pytest.mark.parametrize(
    ("system", "rule"),
    [
        (FindsThePrimary, "a missing answer is not definite"),
        (AdvertisesItself, "the system starts"),
        (OnlyTheSecondServes, "methods return what the model says"),
        (OnlyTheSecondConnects, "methods return what the model says"),
    ],
)
async def test_a_correct_adapter_for_a_real_system_is_not_failed(tmp_path, system, rule):
    finding = await found(system(), tmp_path, rule)
    assert finding.result == "ok", finding


class ListensOnItsOwnHost(System):
    """It has the default `is_healthy`, which only connects."""

    nodes = 1

    def command(self, node):
        return [sys.executable, "-m", "http.server", "--bind", node.host, node.port()]

    def client(self, node):
        return ClosesAsynchronously()


class ClosesAsynchronously:
    async def aclose(self):
        pass


@pytest.mark.parametrize(
    ("rule", "result"),
    [
        ("is_healthy is false for a paused or dead node", "not tried"),
        ("a kill leaves nothing", "ok"),
    ],
)
async def test_a_relay_into_a_namespace_is_not_taken_for_the_server(tmp_path, rule, result):
    if reason := why_not():
        pytest.skip(f"no network namespaces: {reason}")
    finding = await found(ListensOnItsOwnHost(), tmp_path, rule, "namespaces")
    assert finding.result == result, finding


async def test_a_client_with_aclose_is_closed_twice(tmp_path):
    finding = await found(ListensOnItsOwnHost(), tmp_path, "closing a client twice is harmless")
    assert finding.result == "ok", finding


async def test_the_network_that_is_named_is_used(tmp_path):
    adapter = f"{__name__}:AdvertisesItself"
    options = ("--conformance", "--network", "proxies", "--out", tmp_path)
    done = await gong("run", "--system", adapter, *options)
    assert done.out.startswith("WRONG      the system starts\n"), done.err


async def test_a_good_adapter_passes_and_leaves_nothing(tmp_path: Path) -> None:
    done = await gong("run", "--conformance", "--system", STORE, "--json", "--out", tmp_path)
    assert done.code == 0, done.out + done.err
    result = json.loads(done.out)
    assert result["conforms"] is True
    assert [rule["rule"] for rule in result["rules"]] == [*RULES]
    assert "wrong" not in {rule["result"] for rule in result["rules"]}
    assert not any(tmp_path.iterdir())  # noqa: ASYNC240 - nothing else runs


async def test_a_bad_adapter_gets_an_explanation(tmp_path: Path) -> None:
    bad_one = f"{bad.__name__}:DeafToPorts"
    done = await gong("run", "--conformance", "--system", bad_one, "--out", tmp_path)
    assert done.code == 1, done.err
    assert done.out.startswith("WRONG      the system starts\n")
    assert f"not tried  {len(RULES) - 1} other rules: nodes do not start\n" in done.out
    assert "The logs of its nodes are in" in done.out


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        (("--conformance",), "name the adapter with --system"),
        (("--conformance", "--system", "nothing"), "unknown system 'nothing': expected"),
        (
            ("--conformance", "--system", STORE, "--nemesis", "kill"),
            "--faults cannot be combined with --conformance",
        ),
    ],
)
async def test_wrong_arguments_are_refused(options: tuple[str, ...], reason: str) -> None:
    done = await gong("run", *options)
    assert done.code == 254
    assert reason in done.err
