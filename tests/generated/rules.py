"""Try a case, and say which rules gong has broken."""

import json
import os
import re
from base64 import b64encode
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from hashlib import sha256
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.generated import commands
from tests.generated.expectations import expected_of
from tests.generated.projects import ESCAPE_CODES, Project, with_only_the_bug

OUTCOMES = {0: "passed", 1: "failed", 2: "undecided"}
_LEVELS = {
    "passed": ("note",),
    "failed": ("violation", "failure"),
    "undecided": ("meaningless", "incomplete", "suspect", "inconclusive"),
}
BEGAN = "the sabotage began"
_OF_LONG_OUTAGES = re.compile(r"only \d+ of \d+ requests of|partition affected no traffic")
"""The store has no replicas, so these notes may be true without any sabotage: while one node is down,
few requests succeed, and a partition meets no message."""
_OF_SHORT_TESTS = re.compile(r"\bonly \d+ runs?\b|no fault was injected|no run injected a fault")


@dataclass
class Trial:
    """How a case went. It has shown nothing if its sabotage never began."""

    broken: list[str] = field(default_factory=list)
    outcome: str = ""
    screen: str = ""
    kinds: tuple[str, ...] = ()
    """Those of the findings that have decided the outcome, or of the notes of a pass."""
    is_empty: bool = False


def try_case(case, folder=None, mutant=None):
    """Try a case in `folder`, which is kept, or else in a temporary one. `mutant` undoes a guard."""
    with _root(case, folder) as root:
        project, trial, failed = Project(case, root), Trial(), None
        if mutant:
            project.variables |= mutant.variables()
        if case.cache == "full":
            _step(project, replace(with_only_the_bug(case), mode="run", bug=False), trial)
        if case.mode == "fix":
            first = replace(with_only_the_bug(case), mode="run")
            failed = _step(project, first, trial).run
            if trial.outcome != "failed":
                if "kill:client" in case.faults:  # its check may have been skipped
                    trial.broken = [each for each in trial.broken if "the outcome" not in each]
                trial.is_empty = not trial.broken
                return trial
        _step(project, case, trial, failed)
        return trial


@contextmanager
def _root(case, folder):
    if folder is not None:
        folder.mkdir(parents=True)
        yield folder.resolve()
        return
    # gong treats /tmp in its own way, so some projects lie elsewhere.
    with TemporaryDirectory(prefix="gong-case-", dir=case.change("parent")) as root:
        yield Path(root).resolve()


def _step(project, case, trial, failed=None):
    project.write(case)
    before = _files(project)
    *_, answer = answers = commands.perform(project, case, failed)
    trial.outcome, trial.kinds = OUTCOMES.get(answer.status, "refused"), ()
    trial.screen = answer.screen or answer.err
    if answer.status is None:
        trial.broken.append("gong did not end")
    elif answer.status not in OUTCOMES and (answer.status != 254 or not case.victim):
        trial.broken.append(f"gong ended with status {answer.status}: {answer.err[-300:]}")
    elif answer.status in OUTCOMES:
        trial.kinds = _kinds(answer)
        trial.broken += _verdict(case, answer, trial)
        trial.broken += _agreement(project, case, answer, answers)
        trial.broken += _advice(case, answer)
    elif "refused" not in expected_of(case):
        trial.broken.append(f"gong refused the test, but expected {expected_of(case)}")
    trial.broken += _changed_files(project, before)
    trial.broken += _leaks(project, answers)
    return answer


def _verdict(case, answer, trial):
    """A correct system passes without a prominent note, a bug fails, and each sabotage has its outcome."""
    said = ": ".join(filter(None, (trial.outcome, ", ".join(trial.kinds))))
    if not case.victim:
        expected = "failed" if case.bug else "passed"
        if trial.outcome != expected and (case.mode, trial.outcome) != ("real-time", "undecided"):
            yield f"the outcome is {said}, but expected {expected}"
        elif expected == "passed" and case.mode != "real-time" and "--verbose" not in answer.words:
            alarms = (each for each in _remarks(answer) if not _OF_LONG_OUTAGES.search(each))
            yield from (f"a false alarm: {each}" for each in alarms)
        return
    expected = expected_of(case)
    kinds = expected.get(trial.outcome)
    if kinds is not None and (not kinds or {*kinds} & {*trial.kinds}):
        return
    is_certain = case.victim in ("test", "fault") or case.onset == "start" or case.bug
    if is_certain or trial.outcome != "passed" or _has_begun(answer):
        yield f"the outcome is {said}, but expected {expected}"
    else:
        trial.is_empty = True


def _has_begun(answer):
    return BEGAN in answer.result.get("satisfied", ()) or _has_stuck_run(answer)


def _kinds(answer):
    levels = _LEVELS[OUTCOMES[answer.status]]
    findings = answer.result.get("findings", ())
    return tuple(dict.fromkeys(each["kind"] for each in findings if each["level"] in levels))


def _remarks(answer):
    """Return the notes and doubts on the first screen, apart from those about how little the case asks for."""
    lines = re.findall(r"(?m)^ *(?:note|doubt): (.*)", answer.screen)
    return [each for each in lines if not _OF_SHORT_TESTS.search(each)]


def _has_stuck_run(answer):
    """Return whether a search has abandoned a run that was stuck."""
    search = answer.result.get("search") or {"cpu_s": {}}
    return search["cpu_s"].get("unfinished runs", 0) > commands.STUCK_CPU_S


def _agreement(project, case, answer, answers):
    """The exit status, the terminal, the JSON, the report and `gong check` say the same."""
    outcome, result = OUTCOMES[answer.status], answer.result
    word = re.match(r"\S*", answer.screen)[0].rstrip(":")
    if {"NOT": "failed", "FAILED": "failed", "UNDECIDED": "undecided"}.get(
        word, "passed"
    ) != outcome:
        yield f"the outcome is {outcome}, but the terminal says {word}"
    if result and result["outcome"] != outcome:
        yield f"the outcome is {outcome}, but the JSON says {result['outcome']}"
    if answer.pytest_status is not None:
        yield from _under_pytest(project, answer)
    if answer.run is None or not result.get("run"):
        return
    if (shown := _outcome_in(answer.run / "report.html")) != outcome:
        yield f"the outcome is {outcome}, but the report says {shown}"
    yield from _judged_again(project, case, answer, answers)
    has_model = case.workload not in ("orders", "invariant")
    if has_model and result["verdict"] != "undecided":
        answers.append(checked := commands.gong(project, "check", str(answer.run), "--json"))
        verdict = checked.result.get("verdict") or checked.err
        if verdict != result["verdict"]:
            yield f"the run says {result['verdict']}, but `gong check` says {verdict}"


def _judged_again(project, case, answer, answers):
    """The run's directory is all that its checks need. A search adds findings of its own."""
    first = answer.result
    if case.start == "pytest" or (first["search"] and first["outcome"] != "failed"):
        return
    answers.append(judged := commands.judge(project, answer.run))
    if case.workload == "halves" and "masks in place of secrets" in str(judged.result):
        return
    kinds, again = (
        [(each["level"], each["kind"]) for each in result.get("findings", ())]
        for result in (first, judged.result)
    )
    shown = slice(1 if first["search"] else None)
    if judged.status != answer.status or kinds[shown] != again[shown]:
        yield f"the run has found {kinds}, but `gong judge` finds {again or judged.err}"


def _outcome_in(report):
    if not report.exists():
        return "nothing"
    mood = re.search(r'class="verdict (\w+)"', report.read_text())[1]
    return {"good": "passed", "bad": "failed"}.get(mood, "undecided")


def _under_pytest(project, answer):
    """A test passes only if its run does, and the folder of a failed test has the run's report."""
    outcome = OUTCOMES[answer.status]
    if answer.pytest_status != (outcome != "passed"):
        yield f"the outcome is {outcome}, but pytest ended with status {answer.pytest_status}"
    kept = [_outcome_in(each / "report.html") for each in project.out.glob("failures/with_*")]
    if outcome != "passed" and kept != [outcome]:
        yield f"the outcome is {outcome}, but the reports of failed tests say {kept}"


def _advice(case, answer):
    """What gong says must be true, complete and of use."""
    if answer.result.get("outcome") == "passed" and answer.result["warnings"]:
        yield f"a pass has a warning: {answer.result['warnings'][0]}"
    for remark in _remarks(answer):
        if remark.endswith(":") and not re.search(f"{re.escape(remark)}\n    ", answer.screen):
            yield f"a remark has lost its text: {remark}"
    busy = re.search(r"a thread of (.*) was busy", answer.screen)
    if busy and ("the test's clients" in busy[1]) != (case.victim == "test"):
        yield f"{case.victim} was busy, but gong blames {busy[1]}"
    if case.mode == "run" or "search" not in answer.result:
        return
    if case.change("no-limit") and "--time-limit" in answer.screen:
        yield "a search advises --time-limit, which would remove several kinds of its runs"
    tried = [name for name, was_made in answer.result["choices"].items() if was_made]
    sizes = {name.rpartition(" ")[2] for name in tried if name.startswith("nodes")}
    if answer.run is None and (named := re.search(r"(?m)^ *system .*", answer.screen)):
        yield from (f"a search of {n} nodes says {named[0]}" for n in sizes if n not in named[0])


def _files(project):
    """Describe all files of the user, apart from gong's runs and Python's bytecode."""
    found = {}
    for folder, folders, names in os.walk(project.user):
        folders[:] = [each for each in folders if each != "__pycache__"]
        for path in (Path(folder, name) for name in (*folders, *names)):
            is_canary = path.name.startswith("canary-") and "data" not in path.parts
            if is_canary or not path.is_relative_to(project.out):
                contents = path.read_bytes() if path.is_file() else b""
                found[path] = path.lstat().st_mode, sha256(contents).digest()
    return found


def _changed_files(project, before):
    after = _files(project)
    changed = sorted(path.name for path in {*before, *after} if before.get(path) != after.get(path))
    if changed:
        routes = dict.fromkeys(re.sub(r"-(\w+|rename-renamed)$", "", name) for name in changed)
        yield f"{len(changed)} of the user's files have changed: {', '.join(routes)}"
    left = [*project.out.glob(".*"), *(project.root / "tmp").iterdir()]
    if left:
        yield f"gong has left behind {', '.join(each.name for each in left)}"


def _leaks(project, answers):
    """No secret is in an output or a stored file, and no escape code reaches the terminal."""
    texts = {
        f"the {name} of `gong {each.words[0]}`": text
        for each in answers
        for name, text in (("output", each.out), ("errors", each.err), ("summary", _summary(each)))
    }
    for where, text in texts.items():
        if any(code in text for code in ESCAPE_CODES):
            line = next(each for each in text.split("\n") if re.search("[\x1b\x9b]", each))
            yield f"an escape code is in {where}: {line[:100]!r}"
    paths = []
    for folder, _, names in os.walk(project.out):
        paths += (folder, *names)
        for path in (Path(folder, name) for name in names):
            if path.is_file() and not path.is_symlink():
                texts[str(path.relative_to(project.out))] = path.read_bytes().decode("latin-1")
    texts["the name of a file"] = "\n".join(paths)
    for where, text in texts.items():
        for place, secret in project.secrets.items():
            # The first ten characters are the same in a URL. They also show a secret that was cut.
            for part in secret[:10], b64encode(secret.encode()).decode()[:14]:
                if (at := text.find(part)) >= 0:
                    context = json.dumps(text[max(at - 40, 0) : at + 20])
                    yield f"the secret of {place} is in {where}: {context}"
                    break
            else:
                continue
            break


def _summary(answer):
    return answer.screen if answer.words[0] == "run" and "--json" in answer.words else ""
