"""Whole runs of stacks: a small shop on Redis, and each of the ready-made dependencies."""

import shutil
import sys
from dataclasses import replace
from itertools import pairwise

import pytest

import gong
from gong.harness.applications.recipes import FOR_STACKS
from gong.harness.cluster.calls.journal import read_calls
from gong.harness.timeline.faults import faults_of
from gong.harness.virtual.supervisor import why_not
from gong.history import load
from gong.history.analysis import NS_PER_S
from tests.support.needed import is_missing
from tests.support.paths import TESTS

pytestmark = pytest.mark.process

SHOP = [sys.executable, "-S", str(TESTS / "support" / "programs" / "shop.py")]


class Shop(gong.StackClient):
    def order(self, number):
        self.api.post(f"/orders/{number}")

    def charges(self):
        """Return bytes, as most libraries for Redis do."""
        return [each.encode() for each in self.queue.command("LRANGE", "charges", 0, -1)]


def order(context):
    return gong.Request("order", value=context.serial)


ORDERS = gong.Workload(order, invariants=gong.exactly_once("order", "charges"))


def shop(**changes):
    parts = {
        "queue": gong.Redis(),
        "api": gong.Service([*SHOP, "api"], port=True),
        "worker": gong.Service([*SHOP, "worker"], count=2),
        "client": Shop,
    }
    stack = gong.Stack(**(parts | changes))
    if problem := stack.missing():
        is_missing(problem)
    return stack


@pytest.fixture
def run(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))

    def perform(stack, faults, workload=ORDERS, *, replay=None, **options):
        options = {"seed": 1, "time_limit_s": 6, "virtual_time": True, **options}
        if options["virtual_time"] and (problem := why_not()):
            is_missing(problem)
        return gong.run(gong.Test(stack, workload, faults, **options), out=tmp_path, replay=replay)

    return perform


def test_a_correct_shop_survives_its_faults_and_its_workers_are_restarted(run):
    faults = ["kill:queue", "pause:api", "partition:worker-queue", "kill:worker@log:working on 5$"]
    finished = run(shop(), faults, time_limit_s=14)
    finished.assert_passed()
    assert str(finished).startswith("EXACTLY ONCE\n")
    assert any(note.startswith("worker-1 exited by itself") for note in finished.result["notes"])
    logs = {log.name for log in (finished.path / "logs").iterdir()}
    assert logs == {"queue.log", "api.log", "worker-1.log", "worker-2.log"}


def test_a_repeated_outage_waits_until_a_slow_worker_is_back(run, monkeypatch):
    only = replace(FOR_STACKS, table=[r for r in FOR_STACKS.table if r.name == "repeated outage"])
    monkeypatch.setattr("gong.harness.applications.run.factory.FOR_STACKS", only)
    worker = gong.Service(["sh", "-c", 'sleep 5; exec "$@"', "sh", *SHOP, "worker"])
    stack = shop(worker=worker, env={"LEASE_S": "2"}, settle_s=20)
    finished = run(stack, ["all"], vary=True, time_limit_s=None)
    finished.assert_passed()
    kills = faults_of(load(finished.path / "history.jsonl"))
    assert {each.name for each in kills} == {"kill:queue"}
    assert len(kills) >= 6
    assert all(b.start - a.start > 5 * NS_PER_S for a, b in pairwise(kills))


def test_a_slow_start_does_not_crowd_out_the_faults_at_calls(run):
    finished = run(shop(migrate="sleep 30", settle_s=2), ["all"], time_limit_s=4)
    assert finished.result["faults"]["calls"]


def test_a_duplicate_is_found_when_the_lease_has_expired(run):
    finished = run(shop(env={"BUG": "double"}), ["kill:worker@log:working on 9$"])
    assert str(finished).startswith("NOT EXACTLY ONCE\n")
    assert "Duplicate effect: order 9 took effect 2 times." in str(finished)
    assert 20 < finished.result["healing_s"] < 45


class Repeating(Shop):
    def order(self, number):
        super().order(number)
        if number == 3:
            self.queue.command("RPUSH", "charges", number)


def test_a_run_ends_soon_after_a_duplicate(run):
    finished = run(shop(client=Repeating), ["pause:worker"], time_limit_s=30)
    assert "Duplicate effect: order 3 took effect 2 times." in str(finished)
    assert "gong ended the load after" in str(finished.result["notes"])
    assert finished.result["operations"] < 100


def test_a_run_ends_soon_after_a_log_pattern_unless_it_has_its_full_length(run):
    stack = shop(log_patterns=["working on 2$"], settle_s=1)
    short, full = (run(stack, [], time_limit_s=12, full_length=each) for each in (False, True))
    assert (short.outcome, full.outcome) == ("failed", "failed")
    assert short.result["operations"] < full.result["operations"] / 2


class Paging(Shop):
    def charges(self):
        """Repeat a row while the list is short and growing, as a shifted page would."""
        rows = super().charges()
        return rows + rows[-1:] if len(rows) < 30 else rows


def test_a_row_that_one_read_repeats_does_not_end_the_run(run):
    run(shop(client=Paging, settle_s=1), [], time_limit_s=10).assert_passed()


class Auditing(Shop):
    def charges(self):
        self.audit.get("/")
        return super().charges()


def test_gongs_own_reads_during_the_load_are_no_effect_of_a_fault(run):
    stack = shop(audit=gong.Service([*SHOP, "api"], port=True), client=Auditing, settle_s=1)
    finished = run(stack, ["slow:clients-audit"], time_limit_s=30)
    assert finished.result["faults_without_effect"] == ["slow:clients-audit"]


def test_an_effect_is_lost_only_after_the_stated_time(run):
    finished = run(shop(env={"BUG": "lost"}, settle_s=20), ["kill:worker@log:working on 9$"])
    assert "Lost effect: order 9 was acknowledged" in str(finished)
    assert "nothing changed in the last 20 s" in str(finished)
    assert "raise the system's `settle_s`, which is 20." in str(finished)


def test_a_job_that_is_redelivered_after_an_hour_is_late_and_not_lost(run):
    stack = shop(worker=gong.Service([*SHOP, "worker"]), env={"LEASE_S": 3600})
    finished = run(stack, ["kill:worker@log:working on 9$"])
    finished.assert_passed()
    assert "only after gong had advanced all clocks by 1 h" in str(finished.result["notes"])


def test_an_api_that_never_reconnects_fails(run):
    finished = run(shop(env={"STALE": "api"}, settle_s=2, start_timeout_s=5), ["kill:queue"])
    assert finished.outcome == "failed"
    assert ("no recovery", "order") in kinds_of(finished)


def test_a_later_kill_does_not_hide_that_a_worker_never_reconnects(run):
    env = {"STALE": "worker", "LEASE_S": 1}
    stack = shop(worker=gong.Service([*SHOP, "worker"]), env=env, settle_s=3)
    finished = run(stack, ["kill:queue", "kill:worker"], fault_interval_s=3)
    assert [each["fault"] for each in finished.result["coverage"]] == ["kill:queue", "kill:worker"]
    assert "Lost effect" in str(finished)
    assert "repeated these outages after healing: restarted queue." in str(finished)


def test_refused_requests_and_an_unused_dependency_are_no_pass(run):
    env = {"LIMIT": 4, "REDIS_URL": "{queue.url}", "CACHE_URL": "{cache.url}"}
    cache = gong.Redis(settings={"requirepass": "p@{ss}"})
    finished = run(shop(cache=cache, env=env, settle_s=2), ["kill:cache"])
    assert finished.outcome == "undecided"
    assert kinds_of(finished) >= {("no success", "order"), ("unused role", "cache")}
    assert ("unused role", "queue") not in kinds_of(finished)


def test_calls_are_followed_after_healing_throughout_a_long_wait(run):
    finished = run(shop(settle_s=400), ["lose-response:clients-api"], time_limit_s=4)
    finished.assert_passed()
    assert "exited by itself" not in str(finished.result["notes"])  # the connections have survived
    stored = read_calls(finished.path)
    assert stored.is_complete
    assert stored.calls[-1].start - stored.calls[0].start > 390e9


def kinds_of(finished):
    return {(each["kind"], each["subject"]) for each in finished.result["findings"]}


def test_a_backlog_that_outlasts_the_limit_is_undecided(run):
    finished = run(shop(env={"WORK_S": 3}, drain_limit_s=10), [])
    assert finished.outcome == "undecided"
    assert "the system was still working" in finished.result["reason"]


def test_an_exit_fails_the_run_if_the_service_is_not_to_be_restarted(run):
    finished = run(shop(worker=gong.Service([*SHOP, "worker"], restart=False)), ["kill:queue"])
    assert finished.outcome == "failed"
    assert "worker exited unexpectedly with status 1" in finished.result["reason"]


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"worker": gong.Service("no-such-worker")}, "worker did not start: "),
        ({"migrate": "echo no table; exit 3"}, "exited with status 3: no table"),
        ({"migrate": "sleep 9", "start_timeout_s": 4}, "`sleep 9` did not finish in time; raise"),
    ],
)
def test_a_stack_that_cannot_start_is_undecided(run, changes, message):
    finished = run(shop(**changes), [])
    assert finished.outcome == "undecided"
    assert message in finished.result["reason"]


class Misspelt(Shop):
    def charges(self):
        return self.queue.command("LRANG", "charges", 0, -1)


class Buggy(Shop):
    def charges(self):
        return self.qeue.command("LRANGE", "charges", 0, -1)


@pytest.mark.parametrize(
    ("client", "message"),
    [
        (Misspelt, "even before any fault, the final read charges failed with Declined: ERR"),
        (Buggy, "no attribute 'qeue'; the roles that have a port are queue, api"),
    ],
)
def test_a_mistake_in_the_final_read_is_not_blamed_on_the_application(run, client, message):
    finished = run(shop(client=client), [], time_limit_s=1)
    assert finished.outcome == "undecided"
    assert message in finished.result["reason"]


class Tables(gong.StackClient):
    def order(self, number):
        self.db.query(f"INSERT INTO charges VALUES ({number:d})")

    def charges(self):
        return self.db.query("SELECT id FROM charges")

    def sample(self):
        return self.db.query("SELECT sum(1), 1.5, 'a', NULL")


def values_have_their_types(history):
    assert history.operations[-1].output == [[1, 1.5, "a", None]]


TABLE = "CREATE TABLE charges (id int)"
QUERIES = gong.Workload(
    order,
    invariants=[gong.exactly_once("order", "charges"), values_have_their_types],
    final=[gong.Request("charges"), gong.Request("sample")],
)


def test_a_replay_is_identical_even_after_postgres_was_installed_again(run, tmp_path):
    migrate = f"psql {{db.url}} -c '{TABLE}'"
    stack = shop(db=gong.Postgres(), migrate=migrate, client=Tables, settle_s=2)
    first = run(stack, ["kill:db"], QUERIES, time_limit_s=4)
    first.assert_passed()
    shutil.rmtree(tmp_path / "cache" / "gong")
    assert run(stack, None, QUERIES, replay=first.path).result["replay"] == "identical"


def test_a_service_can_use_its_dependencies_while_it_shuts_down(run):
    script = "sleep 1000 & trap '' TERM; wait; sleep 0.25; redis-cli -u $REDIS_URL ping"
    stack = shop(last=gong.Service(["sh", "-c", script]), settle_s=1)
    finished = run(stack, [], time_limit_s=3)
    finished.assert_passed()
    assert "PONG" in (finished.path / "logs" / "last.log").read_text()


def test_the_other_dependencies_come_back_with_their_data_in_real_time(run):
    stack = shop(
        db=gong.MariaDB(),
        bus=gong.NATS(),
        locks=gong.Etcd(),
        migrate=f"mariadb --no-defaults -h {{db.host}} -P {{db.port}} -u gong gong -e '{TABLE}'",
        client=Tables,
        settle_s=1,
        start_timeout_s=180,
    )
    # The kill comes after five seconds, so that one slow commit does not leave the run too quiet.
    times = {"fault_interval_s": 10, "time_limit_s": 8}
    run(stack, ["kill-all"], QUERIES, virtual_time=False, **times).assert_passed()


class Grants(Tables):
    def sample(self):
        return self.db.query("SELECT CURRENT_USER()") + self.db.query(
            "SHOW GLOBAL STATUS LIKE 'Com_grant'"
        )


def test_mariadb_has_its_accounts_before_it_starts(run):
    """They are in Aria tables, so a power cut after a GRANT can keep the server from starting."""

    def has_granted_nothing(history):
        assert history.operations[-1].output == [["shop@%"], ["Com_grant", "0"]]

    database = gong.MariaDB(user="shop", password="it's secret", root_password="root's secret")
    stack = shop(db=database, client=Grants, settle_s=1, start_timeout_s=180)
    sample = gong.Request("sample")
    workload = gong.Workload(lambda _: sample, invariants=has_granted_nothing, final=[sample])
    run(stack, [], workload, virtual_time=False, time_limit_s=1).assert_passed()


def test_the_pytest_fixture_aims_faults_and_waits_for_the_backlog(system):
    running = system(shop(settle_s=3), network="proxies")
    with running.load(ORDERS, rate=40), running.inject("pause:worker") as paused:
        assert running.node(*paused).name.startswith("worker-")
