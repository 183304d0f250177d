"""A pytest plugin that divides the tests into the groups that `.ci/run` runs: `--group=NAME`.

`group_of` gives every test exactly one group, so a new test cannot be left out of CI.
"""

from pathlib import Path

TESTS = Path(__file__).parents[1]
GROUPS = (
    *("fast", "harness", "store", "virtual", "manual", "browser"),
    *("wheel", "slow-checker", "slow-other"),
)

STORE = frozenset(
    f"process/test_{name}.py"
    for name in (
        *("any_replica", "backup", "divergence", "durability", "failed_start", "failpoints"),
        *("flood", "full_disk", "fuzzed_ports", "gong_bench", "healing", "health"),
        *("hostile_connections", "kv_command", "leadership_transfer", "master", "membership"),
        *("one_replica", "open_files", "operations", "operators_mistakes", "reads"),
        *("replicated_log", "shards", "snapshots", "tls", "turns", "values"),
    )
)
"""The process tests of gong's own store."""
VIRTUAL = frozenset(
    f"process/test_{name}.py"
    for name in (
        *(
            "compose",
            "containers_in_real_time",
            "fixes",
            "lock_stalls",
            "maelstrom_progress",
            "stacks",
            "varied_runs",
        ),
        *("virtual_changes", "virtual_embedded", "virtual_pytest"),
    )
)
"""The costly tests that build on virtual time. A file in neither list runs for every commit."""


def group_of(file, markers):
    """Return the group of a test, given its file under `tests` and the names of its markers."""
    if "browser" in markers:
        return "browser"
    if "process" in markers:
        if file.startswith("manual/"):
            return "harness" if file == "manual/test_tutorial.py" else "manual"
        return "store" if file in STORE else "virtual" if file in VIRTUAL else "harness"
    if "slow" not in markers:
        return "fast"
    if file == "packaging/test_wheel.py":
        return "wheel"
    is_checker = file.startswith(("property/", "unit/checker/", "unit/history/"))
    return "slow-checker" if is_checker else "slow-other"


def pytest_addoption(parser):
    parser.addoption("--group", choices=GROUPS, help="run one of CI's groups; this overrides -m")


def pytest_configure(config):
    if config.option.group:
        config.option.markexpr = ""


def pytest_collection_modifyitems(config, items):
    if config.option.group:
        chosen, others = [], []
        for item in items:
            markers = {marker.name for marker in item.iter_markers()}
            group = group_of(item.path.relative_to(TESTS).as_posix(), markers)
            (chosen if group == config.option.group else others).append(item)
        config.hook.pytest_deselected(items=others)
        items[:] = chosen
