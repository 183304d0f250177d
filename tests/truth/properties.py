"""Try the commands of one seed: a run, the commands that read it, and checks of changed histories."""

import json
from dataclasses import dataclass
from random import Random

from tests.truth.checks import CHECK_LIMIT, COLLECTIONS, check_changed, check_lost_element
from tests.truth.commands import FAILED, PASSED, REFUSED, STATUSES, UNDECIDED, Shell
from tests.truth.histories import History
from tests.truth.outputs import COUNTS, agree, outcome_of_page
from tests.truth.runs import REGISTERS, Run, draw_run

FIGURES = (*COUNTS, "seconds", "throughput")
HISTORIES = 8
"""The number of changed histories for each run."""


@dataclass
class Trial:
    run: Run
    shell: Shell
    outcome: str


def try_seed(seed, folder):
    run, shell = draw_run(Random(seed)), Shell(folder)
    answer = shell.gong("run", *run.words, "--check-time-limit=60")
    stored = folder / "runs" / "latest" / "result.json"
    if not stored.exists():
        shell.expect(shell.broken, "a run has no result", answer)
        return Trial(run, shell, "refused" if answer.status == REFUSED else "no result")
    result = json.loads(stored.read_text())
    history = stored.with_name("history.jsonl")
    _know_the_run(shell, run, answer, result, History(history))
    _compare_commands(shell, run.options.get("known-failure"), result)
    if run.workload in COLLECTIONS:
        check_lost_element(shell, History(history), Random(seed))
    for number in range(HISTORIES if result["ok"] else 0):
        check_changed(shell, run, History(history), f"h{number}", Random(f"{seed}/{number}"))
    return Trial(run, shell, result["outcome"])


def _know_the_run(shell, run, answer, result, history):
    status = STATUSES[result["outcome"]]
    shell.expect(answer.status == status, "a run's status is not that of its outcome", answer)
    shell.expect(run.flaw or status != FAILED, "a healthy system fails", answer)
    shell.expect(run.flaw != "drops" or status != PASSED, "dropped writes pass", answer)
    if run.workload not in REGISTERS:
        return
    if "known-failure" in run.options:
        is_only_late = run.flaw in ("lags", "stale") and result["consistency"] == "linearizable"
        shell.expect(not is_only_late or status != FAILED, "accepted stale reads fail", answer)
    elif result["consistency"] == "linearizable" and (read := history.wrong_read()):
        shell.expect(status == FAILED, "a run with a wrong read does not fail", answer, str(read))


def _compare_commands(shell, known_failure, result):
    run, outcome = "runs/latest", result["outcome"]
    first_page = outcome_of_page(shell.folder / run / "report.html")

    judged = shell.gong("judge", run, "--json")
    agree(shell, judged, judged.json, result, ("outcome", "verdict", *FIGURES))
    shell.expect(judged.status == STATUSES[outcome], "judge has another status", judged)

    accepting = [f"--known-failure={known_failure}"] if known_failure else []
    checked = shell.gong("check", run, "--json", CHECK_LIMIT, *accepting)
    agree(shell, checked, checked.json, result, COUNTS)
    # A run can be undecided for a reason that its history does not show, such as an idle fault.
    allowed = (PASSED, UNDECIDED) if outcome == "undecided" else (STATUSES[outcome],)
    is_limited = "hard_keys" in checked.json
    shell.expect(checked.status in allowed or is_limited, f"check of a run that {outcome}", checked)

    stats = shell.gong("stats", run, "--json")
    if shell.expect(stats.status == 0, "stats does not succeed", stats):
        agree(shell, stats, stats.json["histories"][0], result, ("outcome", *FIGURES))

    report = shell.gong("report", run)
    pages = first_page, outcome_of_page(shell.folder / run / "report.html")
    shell.expect(report.status == 0, "report does not succeed", report)
    shell.expect(set(pages) == {outcome}, "a page differs", report, f"{pages}, not {outcome}")
