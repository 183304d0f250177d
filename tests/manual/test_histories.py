"""The pages that check a recorded history."""

import json
import re

from tests.support.pages import ROOT, Step, follows


def sequential(*operations, start=0):
    return "".join(
        json.dumps({"process": 0, "call_ns": 10 * n, "return_ns": 10 * n + 5, **operation}) + "\n"
        for n, operation in enumerate(operations, start)
    )


PUT = {"f": "put", "key": "k", "value": "new"}
GET = {"f": "get", "key": "k", "output": "new"}


@follows("histories/tutorial.md", "gong ", "sed ", "python load.py")
def test_the_tutorial_finds_and_fixes_a_stale_read(page):
    page.save("log.jsonl", *page.blocks("jsonl"))
    page.follow()
    assert "Stale read" in (page.folder / "history.html").read_text()


@follows(
    "histories/history-files.md",
    "stock.csv",
    Step("--together", prints="linearizable .2 operations"),
)
def test_a_spreadsheet_and_a_history_in_two_files_are_checked(page):
    page.save("load-1.jsonl", sequential(PUT, start=10**14))
    page.save("load-2.jsonl", sequential(GET, start=10**14 + 1))
    page.follow()


@follows("histories/history-files.md", "calls.jsonl", "cat reader.py")
def test_a_reader_and_the_rules_of_fields_read_the_same_file(page):
    page.follow()


@follows(
    "histories/checking.md",
    Step("check down.csv", status=2),
    ".csv",
    "evidence.py",
)
def test_the_three_verdicts_are_printed_as_shown(page):
    page.follow()


@follows("README.md", "examples/paint.jsonl")
def test_the_history_of_the_readme_has_a_stale_read(page):
    page.follow()


@follows("histories/report.md", "gong report examples")
def test_the_report_of_a_file_has_its_violation(page):
    page.save("examples/paint.jsonl", (ROOT / "examples/paint.jsonl").read_text())
    page.follow()
    assert "Stale read" in (page.folder / "examples/paint.html").read_text()


@follows("histories/checking.md", "--key-fields")
def test_key_fields_separate_objects(page):
    history = sequential(
        {"f": "write", "key": 5, "generation": 0, "value": 1},
        {"f": "write", "key": 5, "generation": 1, "value": 2},
        {"f": "read", "key": 5, "generation": 0, "output": 1},
    )
    page.save("history.jsonl", history)
    page.follow()


@follows("histories/causal-consistency.md", ".csv")
def test_an_answer_must_not_be_seen_without_its_question(page):
    page.follow()
    page.shell("grep -v eve,get,answer reply.csv > stale.csv")
    status, printed = page.shell("gong check stale.csv --model kv --consistency causal")
    assert status == 0, printed


def save_jepsen_run(page, name):
    events = (
        f"{{:type :{kind}, :process 0, {operation}}}\n"
        for operation in (":f :write, :value 1", ":f :cas, :value [1 2]")
        for kind in ("invoke", "ok")
    )
    page.save(f"store/{name}/history.edn", "".join(events))


@follows("histories/history-files.md", Step("history.edn", prints="linearizable .2 operations"))
def test_a_file_in_a_jepsen_store_is_checked(page):
    save_jepsen_run(page, "latest")
    page.follow()


@follows("histories/checking.md")
def test_a_whole_jepsen_store_is_checked(page):
    save_jepsen_run(page, "etcd/1")
    save_jepsen_run(page, "etcd/2")
    status, printed = page.shell("gong check store")
    assert status == 0
    assert re.search(r"(?s)1: linearizable.*2: linearizable", printed)


@follows("databases/transactions.md", "bookings.jsonl")
def test_a_phantom_is_explained(page):
    page.save("bookings.jsonl", *page.blocks("json"))
    page.follow()


@follows("databases/transactions.md", "skew.jsonl")
def test_write_skew_is_explained_drawn_and_verified(page):
    page.save("skew.jsonl", *page.blocks("jsonl"))
    page.follow()
    wide, narrow = (page.folder / "skew.html").read_text().split('<svg class="narrow"')
    assert wide.count('<g class="edge rw">') == narrow.count('<g class="edge rw">') == 2


@follows("histories/weaker-guarantees.md", "jobs.csv")
def test_a_queue_may_repeat_a_message_but_not_lose_one(page):
    page.follow()


@follows("histories/weaker-guarantees.md", Step("echo.py", status=1, prints="Wrong echo"))
def test_a_model_for_another_guarantee_finds_a_violation(page):
    page.save("history.jsonl", sequential({"f": "echo", "value": 1, "output": 2}))
    page.follow()


@follows("histories/writing-a-model.md", "bookings.jsonl", "moves.jsonl")
def test_a_class_and_a_step_function_find_their_violations(page):
    page.save("bookings.jsonl", *page.blocks("jsonl"))
    page.follow()


@follows("histories/kafka.md", "gong check")
def test_a_torn_transaction_is_explained(page):
    page.save("torn.edn", *page.blocks("clojure"))
    page.follow()


@follows(
    "histories/analysing.md",
    Step("--out", seconds=1),
    Step("gong run", varies=True, prints=r"failovers +\d of \d failed over"),
    Step("gong stats old new", prints=r"(?m)^  old .*\n  new "),
    Step("gong stats", varies=True, prints=r"kill-leader +replica \d +[\d.]+ s +replica \d"),
)
def test_a_run_is_analysed_and_two_builds_are_compared(page):
    page.follow()
    assert "kill-leader at " in (page.folder / "stats.html").read_text()
