"""A pytest plugin that divides the tests into the groups that `.ci/run` runs: `--group=NAME`.

`group_of` gives every test exactly one group, so a new test cannot be left out of CI. The folders of
`tests/process` have the names of their groups.
"""

from tests.support.paths import TESTS

GROUPS = (
    *("fast", "medium", "harness", "store", "virtual", "truth", "manual", "browser"),
    *("wheel", "slow-checker", "slow-simulator", "slow-other"),
)


def group_of(file, markers):
    """Return the group of a test, given its file under `tests` and the names of its markers."""
    if "browser" in markers or file.startswith("browser/"):
        return "browser"
    if "process" in markers or file.startswith("process/"):
        return _group_of_process_test(file)
    if "slow" not in markers:
        return "medium" if "medium" in markers else "fast"
    if file == "packaging/test_wheel.py":
        return "wheel"
    if file == "unit/benchmarks/test_real_bugs_exposure.py":
        return "harness"  # unlike `slow-other`, this stage runs after each change of the planner
    if file.startswith("simulation/"):
        return "slow-simulator"
    is_checker = file.partition("/")[2].startswith(("checker/", "history/"))
    return "slow-checker" if is_checker else "slow-other"


def _group_of_process_test(file):
    if file.startswith(("manual/test_tutorial.py", "process/virtual/test_virtual_")):
        return "harness"  # CI must not leave out the tutorial or the supervisor
    folder, _, rest = file.partition("/")
    groups = {"process": rest.partition("/")[0], "manual": "manual", "truth": "truth"}
    return groups.get(folder, "harness")


def pytest_addoption(parser):
    parser.addoption("--group", choices=GROUPS, help="run one of CI's groups; this overrides -m")


def pytest_configure(config):
    config.addinivalue_line("markers", "medium: its cases together take longer than about 60 ms")
    if config.option.group:
        config.option.markexpr = ""


def pytest_ignore_collect(collection_path, config):
    """Save each worker the time to import the files that can have no test of the group."""
    if not config.option.group or not collection_path.match("test_*.py"):
        return None
    file = collection_path.relative_to(TESTS).as_posix()
    markers = "", "medium", "slow", "process", "browser"
    possible = {group_of(file, {marker}) for marker in markers}
    return None if config.option.group in possible else True


def pytest_collection_modifyitems(config, items):
    if config.option.group:
        chosen, others = [], []
        for item in items:
            markers = {marker.name for marker in item.iter_markers()}
            group = group_of(item.path.relative_to(TESTS).as_posix(), markers)
            (chosen if group == config.option.group else others).append(item)
        config.hook.pytest_deselected(items=others)
        items[:] = chosen
