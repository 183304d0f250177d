"""On free-threaded Python, gong leaves the GIL off, and its native modules work without it."""

import subprocess
import sys
import sysconfig
from concurrent.futures import ThreadPoolExecutor

import pytest

import gong
from gong.history.files.columnar import columns_of
from tests.support.strategies import operation

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(
        not sysconfig.get_config_var("Py_GIL_DISABLED"), reason="this Python has a GIL"
    ),
]

PROGRAM = """
import sys
import gong

for name in gong.__all__:
    getattr(gong, name)
recording = gong.record([], list)
recording.object.append(1)
recording.object.pop()
recording.save("list.cbor")
recording.report("list.html", list)
assert gong.check(gong.load("list.cbor"), gong.model_of(list), engine="native")
assert not sys._is_gil_enabled()
"""


def test_no_part_of_gong_switches_the_gil_on(tmp_path, monkeypatch):
    monkeypatch.delenv("PYTHON_GIL", raising=False)
    subprocess.run([sys.executable, "-c", PROGRAM], cwd=tmp_path, check=True)


@pytest.mark.parametrize("engine", ["auto", "native"])
def test_threads_may_check_one_history_at_once(tmp_path, engine):
    recording = gong.record([], {"append": "push", "pop": "pop"})
    for number in range(50):
        recording.object.append(number)
    recording.object.pop()
    recording.save(path := tmp_path / "stack.jsonl")
    history = gong.load(path)

    def check(_):
        return bool(gong.check(history, gong.find_model("stack"), engine=engine))

    with ThreadPoolExecutor(4) as pool:
        assert all(pool.map(check, range(40)))


def test_a_list_may_change_while_it_is_converted():
    items = []
    history = [operation(0, "read", None, items, call=0, return_=1)]

    def convert():
        return all(columns_of(history, lambda: False) is not None for _ in range(2_000))

    with ThreadPoolExecutor(1) as pool:
        converted = pool.submit(convert)
        while not converted.done():
            items.extend(range(1_000, 1_500))
            items.clear()
    assert converted.result()
