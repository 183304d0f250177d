"""Try the commands of one seed: a run, the commands that read it, and checks of changed histories."""

import json
import re
from dataclasses import dataclass
from random import Random

from tests.truth import histories
from tests.truth.commands import REFUSED, STATUSES, Shell
from tests.truth.histories import History
from tests.truth.runs import LEVELS, REGISTERS, Run, draw_run, guarantees

PASSED, FAILED, UNDECIDED = STATUSES.values()
COUNTS = ("operations", "ok", "fail", "info")
FIGURES = (*COUNTS, "seconds", "throughput")
MOODS = {"good": "passed", "bad": "failed"}
COLLECTIONS = ("append-list", "eventual-set", "txn-list-append")
SHARED_BY_KEYS = ("range-kv", "mvcc-kv")
CHANGES = (histories.repeat_result, histories.swap_results, histories.deny_success)
CHECK_LIMIT = "--time-limit=20"
HISTORIES = 8
"""The number of changed histories for each run."""


@dataclass
class Trial:
    run: Run
    shell: Shell
    outcome: str


def try_seed(seed, folder, count=HISTORIES):
    run, shell = draw_run(Random(seed)), Shell(folder)
    answer = shell.gong("run", *run.words, "--check-time-limit=60")
    stored = folder / "runs" / "latest" / "result.json"
    if not stored.exists():
        shell.expect(shell.broken, "a run has no result", answer)
        return Trial(run, shell, "refused" if answer.status == REFUSED else "no result")
    result = json.loads(stored.read_text())
    history = stored.with_name("history.jsonl")
    _know_the_run(shell, run, answer, result, History(history))
    _compare_commands(shell, result)
    if run.workload in COLLECTIONS:
        _check_lost_element(shell, History(history), Random(seed))
    for number in range(count if result["ok"] else 0):
        _check_changed(shell, run, History(history), f"h{number}", Random(f"{seed}/{number}"))
    return Trial(run, shell, result["outcome"])


def _know_the_run(shell, run, answer, result, history):
    status = STATUSES[result["outcome"]]
    shell.expect(answer.status == status, "a run's status is not that of its outcome", answer)
    shell.expect(run.flaw or status != FAILED, "a healthy system fails", answer)
    shell.expect(run.flaw != "drops" or status != PASSED, "dropped writes pass", answer)
    if run.workload not in REGISTERS:
        return
    if "known-failure" in run.options:
        is_only_late = run.flaw == "lags" and run.options["faults"] == "none"
        shell.expect(not is_only_late or status != FAILED, "accepted stale reads fail", answer)
    elif result["consistency"] == "linearizable" and (read := history.wrong_read()):
        shell.expect(status == FAILED, "a run with a wrong read does not fail", answer, str(read))


def _compare_commands(shell, result):
    run, outcome = "runs/latest", result["outcome"]
    first_page = _outcome_of_page(shell.folder / run / "report.html")

    judged = shell.gong("judge", run, "--json")
    _agree(shell, judged, judged.json, result, ("outcome", "verdict", *FIGURES))
    shell.expect(judged.status == STATUSES[outcome], "judge has another status", judged)

    checked = shell.gong("check", run, "--json", CHECK_LIMIT)
    _agree(shell, checked, checked.json, result, COUNTS)
    # A run can be undecided for a reason that its history does not show, such as an idle fault.
    allowed = (PASSED, UNDECIDED) if outcome == "undecided" else (STATUSES[outcome],)
    is_limited = "hard_keys" in checked.json
    shell.expect(checked.status in allowed or is_limited, f"check of a run that {outcome}", checked)

    stats = shell.gong("stats", run, "--json")
    if shell.expect(stats.status == 0, "stats does not succeed", stats):
        _agree(shell, stats, stats.json["histories"][0], result, ("outcome", *FIGURES))

    report = shell.gong("report", run)
    pages = first_page, _outcome_of_page(shell.folder / run / "report.html")
    shell.expect(report.status == 0, "report does not succeed", report)
    shell.expect(set(pages) == {outcome}, "a page differs", report, f"{pages}, not {outcome}")


def _agree(shell, answer, shown, result, fields):
    """A result rounds its figures, whereas `gong stats` does not."""
    for field in fields:
        found, expected = shown.get(field), result[field]
        is_float = isinstance(found, float) and isinstance(expected, float)
        is_same = abs(found - expected) <= 0.051 if is_float else found == expected
        kind = f"{answer.words[0]} shows another `{field}`"
        if not shell.expect(is_same, kind, answer, f"{found}, not {expected}"):
            return


def _outcome_of_page(path):
    pattern = r'(?s)<section class="verdict (\w+).*?id="verdict">(.*?)<'
    if not (found := path.exists() and re.search(pattern, path.read_text())):
        return None
    return "passed" if "known failure" in found[2] else MOODS.get(found[1], "undecided")


def _check_lost_element(shell, history, random):
    if histories.lose_element(history, random):
        history.write(shell.folder / "lost.jsonl")
        answer = shell.gong("check", "lost.jsonl", "--html=lost.html", CHECK_LIMIT)
        shell.expect(answer.status != PASSED, "a lost element passes", answer)


def _check_changed(shell, run, history, name, random):
    keys = [*history.by_key()]
    if run.workload not in SHARED_BY_KEYS and None not in keys and random.random() < 0.75:
        history.keep(random.sample(keys, min(len(keys), random.choice((1, 1, 2, 4)))))
    planted = (histories.lose_write,) * 2 if run.workload in REGISTERS else ()
    changes = random.sample((*CHANGES, *planted), random.choice((0, 1, 1, 2)))
    for change in changes:
        change(history, random)
    if random.random() < 0.4:
        histories.forget_outcomes(history, random)
    history.write(shell.folder / f"{name}.jsonl")

    options = [CHECK_LIMIT]
    if (levels := guarantees(run.workload)) and random.random() < 0.5:
        options.append(f"--consistency={random.choice(levels)}")
    elif "linearizable" in levels and "consistency" not in run.options and random.random() < 0.3:
        options.append("--no-trust-stamps" if run.system == "gong" else "--trust-stamps")
    first = shell.gong("check", f"{name}.jsonl", *options, "--json", f"--html={name}.html")
    if first.status == REFUSED:
        shell.expect(changes, "a valid history is refused", first)
        return
    if not first.json:
        shell.expect(shell.broken, "a check has no result", first)
        return
    shown = first.json["outcome"], _outcome_of_page(shell.folder / f"{name}.html")
    is_same = {*map(STATUSES.get, shown)} == {first.status}
    shell.expect(is_same, "the outputs of a check differ", first, f"{shown}, {first.status}")
    shell.expect(run.flaw or changes or first.status != FAILED, "a valid history fails", first)
    is_strict = first.json.get("consistency") in ("linearizable", "mdl")
    if run.workload in REGISTERS and is_strict and (read := history.wrong_read()):
        is_accepted = first.json.get("known_failures")
        shell.expect(first.status != PASSED or is_accepted, "a wrong read passes", first, str(read))
    _check_otherwise(shell, name, options, first, random)


def _check_otherwise(shell, name, options, first, random):
    """Ask the same question in another way. Only a limit may change the answer, to undecided."""
    file = f"{name}.jsonl"
    has_proof = (
        first.json.get("consistency") == "linearizable" or first.json.get("consistency") in LEVELS
    )
    ways = ["text", "text", "report", "stats", "convert", "known", "deadline"]
    ways += ["certificate", "certificate"] if has_proof else []
    if first.json.get("consistency") == "linearizable":
        ways += ["engine"] if any("stamps" in each for each in options) else ["engine", "weaker"]
    match random.choice(ways):
        case "text":
            other = shell.gong("check", file, *options, *random.choice(((), ("--verbose",))))
        case "engine":
            other = shell.gong("check", file, *options, "--engine=native", "--time-limit=5")
        case "convert":
            to = random.choice(("cbor", "gong", "operations", "jepsen-edn"))
            if shell.gong("convert", file, f"{name}.converted", f"--to={to}").status:
                return
            named = [f"--{field}={first.json[field]}" for field in ("model", "consistency")]
            named = named if to == "jepsen-edn" else []  # it has no header
            other = shell.gong("check", f"{name}.converted", *named, *options)
        case "weaker":
            other = shell.gong("check", file, CHECK_LIMIT, "--consistency=sequential,linearizable")
        case "deadline":
            other = shell.gong("check", file, *options, "--effect-within=1", "--html=deadline.html")
            is_better = (first.status, other.status) == (FAILED, PASSED)
            shell.expect(not is_better, "a deadline passes an invalid history", other)
            return
        case "certificate":
            other = shell.gong("check", file, *options, f"--certificate={name}.proof")
            if (shell.folder / f"{name}.proof").exists():
                verified = shell.gong("verify", file, f"{name}.proof")
                shell.expect(verified.status in (0, 2), "a certificate is rejected", verified)
        case "known":
            other = shell.gong("check", file, *options, "--known-failure=stale read")
            is_worse = (first.status, other.status) == (PASSED, FAILED)
            shell.expect(not is_worse, "a declaration fails a valid history", other)
            return
        case "report":
            (shell.folder / f"{name}.html").unlink(missing_ok=True)
            other = shell.gong("report", file, *options)
            page = _outcome_of_page(shell.folder / f"{name}.html")
            shell.expect(other.status == 0, "report does not succeed", other)
            shell.expect(page == first.json["outcome"], "a page differs", other, str(page))
            return
        case _:
            other = shell.gong("stats", file, "--json", f"--html={name}-stats.html")
            if shell.expect(other.status == 0, "stats does not succeed", other):
                _agree(shell, other, other.json["histories"][0], first.json, COUNTS)
            return
    is_same = other.status == first.status or UNDECIDED in (other.status, first.status)
    shell.expect(is_same, "two checks of one history differ", other)
