"""Users' own tests against real servers, from Python and through the pytest fixture."""

import json

import pytest

import gong
from gong.harness.adapters import postgres, redis_single
from gong.harness.cluster.network.namespaces import why_not
from gong.harness.run.stored import observations
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.user_tests.references import load_reference
from gong.harness.store.certificates import why_not as why_no_tls
from gong.harness.workloads import limit
from tests.support.pages import files, read
from tests.support.paths import ROOT

pytestmark = [pytest.mark.process, pytest.mark.slow]
pytest_plugins = ["pytester"]


@pytest.mark.parametrize(
    ("isolation", "outcome"), [("serializable", "passed"), ("read-committed", "failed")]
)
def test_the_bank_example_fails_only_at_a_weak_isolation_level(tmp_path, isolation, outcome):
    if missing := postgres.Transactions().missing():
        pytest.skip(missing)
    bank = load_reference(str(ROOT / "examples/postgres_bank.py"), gong.Test)
    finished = gong.run(
        bank, out=tmp_path, isolation=isolation, faults=[], rate=None, time_limit_s=2
    )
    assert finished.outcome == outcome, finished


def test_the_example_in_the_guide_works_in_the_namespaces_that_network_faults_use(tmp_path):
    if missing := redis_single.System().missing() or why_not():
        pytest.skip(missing)
    guide = (ROOT / "docs/running/writing-tests.md").read_text()
    file = tmp_path / "redis_tickets.py"
    file.write_text(guide.partition("```python\n")[2].partition("```")[0])
    tickets = load_reference(str(file), gong.Test)
    gong.run(tickets, out=tmp_path, network="namespaces", faults=[], time_limit_s=2).assert_passed()


def test_the_own_store_runs_a_custom_workload(tmp_path):
    appends = limit(lambda context: gong.Request("append", "x", f"{context.serial};"), 30)
    workload = gong.Workload(appends, model="kv", final=gong.Request("get", "x"))
    finished = gong.run(gong.Test(workload=workload, nodes=1, clients=2), out=tmp_path)
    assert (finished.outcome, finished.result["operations"]) == ("passed", 31), finished


def test_a_fault_has_clients_of_the_own_store(tmp_path):
    seen = []

    class Write(gong.Fault):
        def inject(self, cluster, _random):
            cluster.client(1).put("unused", cluster.node(1).name)
            seen.append(cluster.client(1).get("unused"))

    test = gong.Test(faults=[Write], nodes=1, shards=2, clients=2, rate=50, tls=not why_no_tls())
    finished = gong.run(test, out=tmp_path, time_limit_s=2, fault_interval_s=0.5)
    assert set(seen) == {"replica-1"}, finished


def test_the_fixture_has_the_verdict_rules_and_the_run_directory_of_a_run(pytester):
    pytester.makepyfile(
        test_guide=files(read("running/pytest.md"))["test_store.py"],
        test_it="""
        import gong
        from gong.harness.store.adapter import OwnStore

        def test_log(system):
            class Strict(OwnStore):
                log_patterns = ("checksum mismatch",)

                def command(self, node):
                    script = 'echo checksum mismatch; exec "$@"'
                    return ["sh", "-c", script, "sh", *super().command(node)]

            system(Strict, nodes=1)

        def test_invariant(system):
            read = lambda _: gong.Request("get", "x")
            with system("gong", nodes=1).load(gong.Workload(read, invariants=lambda _: "too few")):
                pass
        """,
    )
    done = pytester.runpytest_subprocess("-p", "no:cacheprovider", "--gong-seed=5", timeout=300)
    done.assert_outcomes(passed=1, failed=2)
    done.stdout.fnmatch_lines(
        ["FAILED: log pattern: *", "rerun: pytest *::test_log --gong-seed=5", "*invariant*too few."]
    )
    (report,) = pytester.path.glob("runpytest-0/system0/pytest-*-5/report.html")
    result = json.loads(report.with_name("result.json").read_text())
    assert (result["outcome"], result["faults"]) == ("passed", {"kill": 1, "slow": 1})
    assert observations.read(RunDirectory(report.parent)).faults.faults == result["faults"]
