"""Mistakes in a user's test that raise no exception in the user's code."""

import json

import pytest

import gong
from gong.harness.run.checking import check_run
from gong.harness.run.options import RunOptions
from gong.harness.run.preparation import prepare
from gong.harness.run.system_under_test import Observed


@pytest.mark.parametrize("field", ['faults=["kil"]', 'system="etdc"', 'workload="vk"'])
def test_a_misspelled_name_is_refused_with_the_line_of_the_test(tmp_path, field):
    (tmp_path / "misspelled.py").write_text(f"import gong\ntest = gong.Test({field})\n")
    with pytest.raises(gong.InputError, match=r"misspelled\.py, line 2"):
        prepare({"test": f"{tmp_path}/misspelled.py:test"})


@pytest.mark.parametrize("first_read", [None, "v"])
def test_a_violation_gets_a_note_if_no_read_returned_anything(tmp_path, first_read):
    calls = [
        {"f": "put", "value": "v"},
        {"f": "get", "output": first_read},
        {"f": "get", "output": None},
    ]
    lines = [
        {"process": 0, "key": "k", "call": 2 * n, "return": 2 * n + 1, **call}
        for n, call in enumerate(calls)
    ]
    (tmp_path / "history.jsonl").write_text("\n".join(map(json.dumps, lines)))
    history, observed = gong.load(tmp_path / "history.jsonl"), Observed()
    history.header["model"] = "kv"
    verdict, _ = check_run(RunOptions(seed=1), history, observed)
    assert isinstance(verdict, gong.NotLinearizable)
    assert ("Every get returned None" in str(observed.notes)) is (first_read is None)
