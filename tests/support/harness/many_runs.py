"""A directory of stored runs and a suite, with damage and hostile text."""

import json

from gong.harness.suite.definition import SuiteFile, define
from gong.harness.suite.results import RunRecord
from gong.harness.suite.store import open_suite

HOSTILE = '<img src=x onerror="document.documentElement.dataset.hacked=1">'


def write_run(path, *, system="etcd", nemesis="kill", seed=1, outcome="passed"):
    (path / "logs").mkdir(parents=True)
    options = {"system": system, "workload": "kv", "nemesis": [nemesis], "seed": seed}
    started = f"2026-01-01T{seed // 3600 % 24:02}:{seed // 60 % 60:02}:{seed % 60:02}"
    result = {"outcome": outcome, "verdict": "linearizable", "operations": 7 * seed, "seconds": 20}
    if outcome == "failed":
        result["counterexample"] = {"anomaly": "stale read"}
    (path / "run.json").write_text(json.dumps({"options": options, "started": started}))
    (path / "result.json").write_text(json.dumps(result))
    for name in ("report.html", "history.jsonl", "logs/n1.log", "logs/n2.log", "logs/n3.log"):
        (path / name).write_text(HOSTILE)


def write_runs(root, *, repeat=2):
    """Write a suite of six cells, a run with hostile text, and three damaged runs."""
    table = {"system": ["etcd", "etcd:serializable", "redis"], "nemesis": ["kill", "partition"]}
    definition = define(SuiteFile(repeat=repeat, expect_failure=("redis partition",)), table)
    with open_suite(root, definition, resumes=False) as suite:
        for number, cell in enumerate(definition.cells):
            for seed in range(1, repeat + 1):
                outcome = "failed" if number in {3, 5} and seed % 2 else "passed"
                write_run(
                    suite.runs_of(number) / str(seed), seed=seed, outcome=outcome, **cell.options
                )
                suite.state.runs.append(RunRecord(cell=number, seed=seed, outcome=outcome))
        suite.state.is_complete = True
        suite.save()
    write_run(root / '<b>"#?', system=HOSTILE, seed=10)
    for name in ("torn", "unfinished"):
        write_run(root / name)
    (root / "torn" / "result.json").write_text('{"verdict": ')
    for name in ("result.json", "report.html", "history.jsonl"):
        (root / "unfinished" / name).unlink()
    (root / "kv-20260101T000000Z-5").mkdir()
    return root
