"""No snapshot replaces the calls that have left data outside the instance, unless that is a cache."""

import json
import re
import sys
from types import ModuleType

import pytest

import gong
from tests.support.node.object_log import Log

HELPER = """
SEEN = {}
"""

PLACES = {
    "variable": ("SEEN", "SEEN = {}", "SEEN[key] = 1"),
    "counter": ("CALLS", "CALLS = 0", "global CALLS; CALLS += 1"),
    "class attribute": ("flags", "", "self.flags[key] = 1"),
    "attribute of a method": ("put", "", "Notes.put.calls = 1"),
    "other module": ("SEEN", "import helper", "helper.SEEN[key] = 1"),
    "default": ("note", "def note(key, seen=[]): seen.append(key)", "note(key)"),
    "closure": (
        "seen",
        "def make(seen): return lambda key: seen.append(key)\nnote = make([])",
        "note(key)",
    ),
}


@pytest.fixture
def notes(monkeypatch, tmp_path):
    """Return a function that defines a class, in a module of its own."""
    monkeypatch.chdir(tmp_path)

    def load(name, source):
        module = ModuleType(name)
        module.__file__ = str(tmp_path / f"{name}.py")
        monkeypatch.setitem(sys.modules, name, module)
        exec(source, vars(module))
        return module

    def define(head, statement):
        load("helper", HELPER)
        body = f"class Notes:\n    flags = {{}}\n    def put(self, key):\n        {statement}"
        return load("app", f"{head}\n{body}").Notes

    return define


def declaration(log):
    assert log.digests()
    return json.loads(re.search(r"caches=(\[.*\])", log[1].state.alarm)[1])


@pytest.mark.medium
@pytest.mark.parametrize("place", PLACES)
async def test_a_change_raises_the_alarm_and_its_declaration_ends_it(notes, place):
    name, *source = PLACES[place]
    log = Log(notes(*source), size=1)
    log.call(1, "put", "a")
    with pytest.raises(gong.NotEncodable, match="has changed"):
        log.save(1)
    assert declaration(log) == [name]
    words = re.search("saved: (.*) has changed", log[1].state.alarm)[1]
    for caches in ([name], [words]):
        log.start(1, notes(*source), caches=caches)
        log.call(1, "put", "b")
        assert log.digests()
        assert not log[1].state.alarm
        log.save(1)


async def test_a_short_name_does_not_declare_two_variables(notes):
    source = "import helper\nSEEN = {}", "SEEN[key] = helper.SEEN[key] = 1"
    log = Log(notes(*source), size=1)
    log.call(1, "put", "a")
    assert declaration(log) == ["app.SEEN", "helper.SEEN"]
    log.start(1, notes(*source), caches=["SEEN", "helper.SEEN"])
    log.call(1, "put", "b")
    assert declaration(log) == ["SEEN", "helper.SEEN", "app.SEEN"]
