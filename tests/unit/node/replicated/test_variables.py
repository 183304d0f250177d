"""No snapshot replaces the calls that have left data outside the instance, unless that is a cache."""

import json
import re
import sys
from importlib import import_module
from importlib.machinery import SourceFileLoader
from types import ModuleType

import pytest

import gong
from tests.support.node.object_log import Log
from tests.support.user_package import user_package as user_package  # noqa: PLC0414 - a fixture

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
    "queue": ("KEYS", "import queue\nKEYS = queue.Queue()", "KEYS.put(key)"),
    "array": ("KEYS", "import array\nKEYS = array.array('b', [0])", "KEYS[0] += 1"),
    "text buffer": ("KEYS", "import io\nKEYS = io.StringIO()", "KEYS.write(key)"),
    "chain": ("KEYS", "import collections\nKEYS = collections.ChainMap()", "KEYS[key] = 1"),
    "iterator": ("IDS", "IDS = iter(range(9))", "next(IDS)"),
    "bound method": ("note", "note = [].append", "note(key)"),
    "table of functions": (
        "SEEN",
        "SEEN = []\nSTEPS = {'note': lambda key: SEEN.append(key)}",
        "STEPS['note'](key)",
    ),
    "method of an enum": (
        "SEEN",
        "import enum\nSEEN = []\nclass Step(enum.Enum):\n  A = 1\n  def run(self): SEEN.append(1)",
        "Step.A.run()",
    ),
    "cached function": (
        "SEEN",
        "import functools\nSEEN = []\nnote = functools.cache(lambda key: SEEN.append(key))",
        "note(key)",
    ),
    "import in a method": ("SEEN", "", "from helper import SEEN; SEEN[key] = 1"),
    "import of a module in a method": ("SEEN", "", "import helper; helper.SEEN[key] = 1"),
    "lazy module": ("SEEN", "lazy import helper", "helper.SEEN[key] = 1"),
    "frozendict": ("SEEN", "SEEN = frozendict(keys=[])", "SEEN['keys'].append(key)"),
    "computed attribute": ("SEEN", "import helper", "getattr(helper, 'seen'.upper())[key] = 1"),
    "computed variable": ("SEEN", "SEEN = {}", "globals()['seen'.upper()][key] = 1"),
    "new variable": ("seen_a", "", "globals()['seen_a'] = key"),
    "new class attribute": ("last", "", "Notes.last = key"),
    "special class attribute": ("__seen__", "class Box: __seen__ = []", "Box.__seen__.append(key)"),
    "metaclass": (
        "made",
        (
            "class Meta(type):\n  made = []\n  def __call__(cls): cls.made.append(1)\n"
            "class One(metaclass=Meta): pass"
        ),
        "One()",
    ),
    "subclass": (
        "seen",
        "class Base: pass\nclass Derived(Base): seen = []",
        "Base.__subclasses__()[0].seen.append(key)",
    ),
    "cached result": (
        "store",
        "import functools\nstore = functools.cache(lambda: {})",
        "store()[key] = 1",
    ),
    "bounded cached result": (
        "ids",
        "import functools, itertools\nids = functools.lru_cache(lambda _: itertools.count())",
        "next(ids(key))",
    ),
    "cached class": (
        "store",
        "import functools\nstore = functools.cache(dict)",
        "store()[key] = 1",
    ),
    "cached closure": (
        "make",
        "import functools as f\nmake = f.cache(lambda: (seen := []) or (lambda: seen.append(1)))",
        "make()()",
    ),
    "result in cachetools": (
        "store",
        "import cachetools\nstore = cachetools.cached({})(lambda: [])",
        "store().append(key)",
    ),
    "cached property": (
        "BOX",
        "import functools as f\nclass Box: seen = f.cached_property(lambda _: [])\nBOX = Box()",
        "BOX.seen.append(key)",
    ),
    "one of two closures": (
        "seen",
        "def make(seen): return lambda: seen.append(1)\nfirst, second = make([]), make([])",
        "first(), second",
    ),
    "dispatched function": (
        "SEEN",
        (
            "import functools\nSEEN = []\nnote = functools.singledispatch(id)\n"
            "note.register(str, lambda key: SEEN.append(key))"
        ),
        "note(key)",
    ),
    "attribute of a dictionary": ("BOX", "class Box(dict): pass\nBOX = Box()", "BOX.last = key"),
    "order": (
        "TURNS",
        "import collections\nTURNS = collections.OrderedDict(a=1, b=1)",
        "TURNS.move_to_end('a')",
    ),
    "member of an enum": ("A", "import enum\nclass Step(enum.Enum): A = 1", "Step.A.last = key"),
    "own generator of numbers": (
        "DICE",
        "import random\nclass Dice(random.Random): pass\nDICE = Dice(1)",
        "DICE.random()",
    ),
    "hash": ("HASH", "import hashlib\nHASH = hashlib.sha256()", "HASH.update(b'a')"),
    "thread's variable": (
        "LOCAL",
        "import threading\nLOCAL = threading.local()",
        "LOCAL.last = key",
    ),
    "context variable": (
        "last",
        "import contextvars\nLAST = contextvars.ContextVar('last')",
        "LAST.set(key)",
    ),
    "decimal context": ("decimal", "import decimal", "decimal.getcontext().prec = 3"),
    "default of a pydantic field": (
        "Order.id",
        (
            "import itertools, pydantic\nclass Order(pydantic.BaseModel):\n"
            "  id: int = pydantic.Field(default_factory=itertools.count().__next__)"
        ),
        "Order()",
    ),
    "module as an argument": (
        "SEEN",
        "import helper\ndef note(it): it.SEEN[1] = 1",
        "note(helper)",
    ),
    "module by its name": (
        "FOUND_BY_NAME",
        "import sys\nFOUND_BY_NAME = []",
        "sys.modules[__name__].FOUND_BY_NAME.append(key)",
    ),
}

CLOSED = {
    "sqlite3.Connection": ("import sqlite3\nDATA = sqlite3.connect(':memory:')", "DATA.commit()"),
    "_queue.SimpleQueue": ("import queue\nDATA = [queue.SimpleQueue()]", "DATA[0].put(key)"),
    "builtins.generator": ("DATA = (n for n in range(9))", "next(DATA)"),
}

CONSTANTS = """
import abc, datetime, decimal, fractions, functools, ipaddress, json, logging, operator, pathlib, re
import string, struct, sys, threading, types, typing, uuid, zoneinfo
from math import sqrt
from sys import stderr
import contextvars, enum, hmac, prometheus_client, pydantic
class Shape(abc.ABC):
    @property
    def sides(self): return 0
    @functools.cached_property
    def area(self): return 0
    @classmethod
    def make(cls): return cls()
class Point(typing.NamedTuple):
    x: int = 0
class Order(pydantic.BaseModel):
    size: int = pydantic.Field(default=1, gt=0)
@functools.cache
def double(text): return text * 2
log, lock, pattern = logging.getLogger("notes"), threading.RLock(), re.compile("a+")
path, network = pathlib.Path("a") / "b", ipaddress.ip_network("10.0.0.0/8")
header, encoder, first = struct.Struct("i"), json.JSONEncoder(), operator.itemgetter(0)
OTHERS = (
    decimal.Decimal("0.1"), fractions.Fraction(1, 3), uuid.UUID(int=1), object(), range(3),
    datetime.datetime(2020, 1, 1, tzinfo=datetime.UTC), string.Template("$a"), int | None,
    typing.Optional[int], list[int], types.MappingProxyType({"a": 1}), str.lower, str.__add__, ...,
)
@functools.lru_cache(2)
def listed(value): return [value]
size = functools.singledispatch(len)
class Access(enum.Flag):
    READ, WRITE = 1, 2
class Settings:
    limits = functools.cached_property(lambda _: [1])
settings, rounding, decoder = Settings(), decimal.Context(prec=2), json.JSONDecoder()
adapter, signer = logging.LoggerAdapter(log), hmac.new(b"key", digestmod="sha256")
calls = prometheus_client.Counter("calls", "Calls", registry=None)
request = contextvars.ContextVar("request", default=None)
def use(key):
    [listed(number) for number in range(600)], size(key), ~Access(3), settings.limits
    rounding.divide(1, 3), decoder.decode("{}"), adapter.info(key), signer.copy().update(b"a")
    calls.inc(), request.get()
    with lock:
        log.debug(key), pattern.match(key), str(path), hash(path), network.broadcast_address
        header.pack(1), encoder.encode(key), first(key), sqrt(2), stderr.flush(), double(key)
        Shape.make().area, Point(), Order(size=2), [repr(it) for it in OTHERS]
"""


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


@pytest.mark.parametrize("kind", CLOSED)
async def test_an_object_whose_changes_cannot_be_seen_must_be_declared(notes, kind):
    log = Log(notes(*CLOSED[kind]), size=1)
    log.call(1, "put", "a")
    with pytest.raises(gong.NotEncodable, match=f"app.DATA holds a {kind}, whose changes"):
        log.save(1)
    assert declaration(log) == ["DATA"]
    connections = [sys.modules["app"].DATA]
    log.start(1, notes(*CLOSED[kind]), caches=["DATA"])
    log.call(1, "put", "b")
    log.save(1)
    for connection in [*connections, sys.modules["app"].DATA] if "sqlite" in kind else ():
        connection.close()


@pytest.mark.medium
async def test_constants_loggers_and_locks_need_no_declaration(notes):
    log = Log(notes(CONSTANTS, "use(key)"), size=1)
    log.call(1, "put", "a")
    assert sys.modules["app"].double.cache_info().currsize == 1
    assert log[1].state.variables.problem() == ""
    log.save(1)


@pytest.mark.parametrize(
    ("head", "statement"),
    [
        ("lazy import json", "json.dumps(key)"),
        ("lazy import not_installed", "key or not_installed.run()"),
        ("type Key = Undefined\nNONE = sentinel('NONE')\nTEXT = t'{1}'", "Key, NONE, TEXT"),
    ],
)
async def test_a_lazy_import_or_a_newer_constant_is_no_change(notes, head, statement):
    log = Log(notes(head, statement), size=1)
    log.call(1, "put", "a")
    assert log[1].state.variables.problem() == ""
    log.save(1)


@pytest.mark.parametrize(
    "source",
    [
        ("lazy import parts.stock", "parts.stock.note(key)"),
        ("lazy from parts.stock import note", "note(key)"),
        ("lazy from parts.stock import SEEN", "SEEN.append(key)"),
    ],
)
async def test_data_behind_a_lazy_import_is_watched(notes, user_package, source):
    user_package(stock="SEEN = []\ndef note(key): SEEN.append(key)")
    log = Log(notes(*source), size=1)
    log.call(1, "put", "a")
    assert declaration(log) == ["SEEN"]


async def test_a_class_that_is_imported_lazily_can_be_decoded(notes, user_package):
    user_package(stock="class Item: pass")
    log = Log(notes("lazy from parts.stock import Item", "self.item = key"), size=1)
    log.call(1, "put", import_module("parts.stock").Item())
    log.save(1)


ANNOTATED = """
import dataclasses
@dataclasses.dataclass
class Item:
    owner: Undefined = None
class Counted:
    calls: int = 0
UNUSED = (n for n in range(9))
def count():
    Counted.calls += 1
    return Counted.__annotations__, Item()
"""


async def test_annotations_need_no_declaration(notes):
    log = Log(notes(ANNOTATED, "count()"), size=1)
    log.call(1, "put", "a")
    assert declaration(log) == ["calls"]


async def test_the_methods_of_an_argument_are_watched(notes):
    head = "SEEN = []\nclass Command:\n    def run(self): SEEN.append(1)"
    log = Log(notes(head, "key.run()"), size=1)
    log.call(1, "put", sys.modules["app"].Command())
    assert declaration(log) == ["SEEN"]


async def test_a_module_that_only_a_method_imports_is_watched(notes, tmp_path, monkeypatch):
    (tmp_path / "shelves").mkdir()
    (tmp_path / "shelves/books.py").write_text("SEEN = {}")
    monkeypatch.syspath_prepend(tmp_path)
    try:
        log = Log(notes("", "import shelves.books; shelves.books.SEEN[key] = 1"), size=1)
        log.call(1, "put", "a")
        assert declaration(log) == ["SEEN"]
    finally:
        del sys.modules["shelves"], sys.modules["shelves.books"]


@pytest.mark.parametrize("failure", ["raise KeyError('SETTING')", "raise SystemExit"])
async def test_the_watch_performs_no_import_of_a_method(notes, user_package, failure):
    user_package(mail=f"import helper\nhelper.SEEN['imported'] = 1\n{failure}")
    log = Log(notes("", "if not key: import parts.mail"), size=1)
    log.call(1, "put", "a")
    log.save(1)
    assert not sys.modules["helper"].SEEN
    with pytest.raises((KeyError, RuntimeError, SystemExit)):
        log.call(1, "put", "")


@pytest.mark.parametrize(
    "statement",
    [
        "from parts import stock; stock.note_key(key)",
        "import parts.stock as stock; stock.note_key(key)",
        "__import__('importlib').import_module('parts.stock').note_key(key)",
    ],
)
async def test_a_late_import_is_no_change_but_its_data_is(notes, user_package, statement):
    stock = "import parts.cycle\nLATE = []\ndef note_key(key): key and LATE.append(key)"
    user_package(stock=stock, cycle="import parts.stock")
    log = Log(notes("", statement), size=1)
    log.call(1, "put", "")
    log.save(1)
    assert type(sys.modules["parts.stock"].__loader__) is SourceFileLoader
    log.call(1, "put", "a")
    assert declaration(log) == ["LATE"]


@pytest.mark.parametrize(
    "head",
    [
        "lazy from parts.mail import THING",
        "class Proxy:\n  __class__ = property(lambda _: 1 / 0)\nTHING = Proxy()",
        "class Rows(list):\n  def __iter__(self): raise OSError\nTHING = Rows()",
    ],
)
async def test_a_value_that_fails_when_it_is_examined_stops_no_member(notes, user_package, head):
    user_package(mail="raise SystemExit")
    log = Log(notes(head, "key or THING"), size=1)
    log.call(1, "put", "a")
    log.save(1)


LIBRARY = """
CALLS = []
def work(): CALLS.append(1)
class Pool:
    made = []
    def take(self): self.made.append(1)
"""

GRAPHS = """
class Graph:
    def add(self, node, *, _code=None):
        Graph.add.__kwdefaults__["_code"] = "compiled"
        self.last = node
"""


@pytest.fixture(params=["site-packages", "target"])
def install(request, monkeypatch, tmp_path):
    """Return a function that installs a distribution, each of whose modules is `LIBRARY`."""
    folder, installed = tmp_path / request.param, []
    folder.mkdir()
    monkeypatch.syspath_prepend(folder)

    def write(*modules, **files):
        info = folder / f"{modules[0]}-1.dist-info"
        info.mkdir()
        (info / "RECORD").write_text("".join(f"{name}.py,,\n" for name in modules))
        for name, text in files.items():
            (info / name.replace("_json", ".json")).write_text(text)
        for name in modules:
            (folder / f"{name}.py").write_text(LIBRARY)
        installed.extend(modules)

    yield write
    for name in installed:
        sys.modules.pop(name, None)


@pytest.mark.medium
@pytest.mark.parametrize(
    ("files", "is_watched"),
    [
        ({}, False),
        ({"direct_url_json": "{}"}, True),
        ({"direct_url_json": "{}", "INSTALLER": "conda"}, False),
    ],
)
async def test_only_the_users_own_distributions_have_their_variables_watched(
    notes, install, files, is_watched
):
    install("tools", **files)
    log = Log(notes("from tools import work", "result = work()"), size=1)
    log.call(1, "put", "a")
    assert ("tools.CALLS" in log[1].state.variables.problem()) == is_watched


@pytest.mark.medium
@pytest.mark.parametrize("install", ["target"], indirect=True)
async def test_a_module_beside_installed_ones_is_the_users_own(notes, install, tmp_path):
    install("tools", "more_tools")
    (tmp_path / "target/tools-1.dist-info/RECORD").write_text("tools.py,,\n")
    log = Log(
        notes("import tools, more_tools", "results = tools.work(), more_tools.work()"), size=1
    )
    log.call(1, "put", "a")
    assert [it.qualified_name for it in log[1].state.variables.unsaved()] == ["more_tools.CALLS"]


@pytest.mark.medium
@pytest.mark.parametrize(
    ("top", "line", "is_watched"),
    [
        ("import tools", "tools.CALLS.append(key)", True),
        ("import tools", "tools.CALLS = [key]", True),
        ("", "from tools import CALLS; CALLS.append(key)", True),
        ("import tools", "tools.work()", True),
        ("from tools import work", "work(*[] if key else ())", True),
        ("import tools", "str(tools.work())", False),
    ],
)
async def test_a_librarys_variable_is_watched_if_a_method_sets_out_to_change_it(
    notes, install, top, line, is_watched
):
    install("tools")
    log = Log(notes(top, line), size=1)
    log.call(1, "put", "a")
    assert ('caches=["tools.CALLS"]' in log[1].state.variables.problem()) == is_watched


@pytest.mark.medium
async def test_networkx_may_compile_its_methods_at_their_first_call(notes, install, tmp_path):
    install("networkx")
    [file] = tmp_path.glob("*/networkx.py")
    file.write_text(GRAPHS)
    log = Log(notes("import networkx", "networkx.Graph().add(1)"), size=1)
    log.call(1, "put", "a")
    assert not log[1].state.variables.problem()
    log = Log(notes("import networkx\nGRAPH = networkx.Graph()", "GRAPH.add(1)"), size=1)
    log.call(1, "put", "a")
    assert declaration(log) == ["GRAPH"]


@pytest.mark.medium
async def test_the_distribution_of_a_base_class_is_the_users_own(notes, install):
    install("tools", "more_tools")
    base = notes("import tools, more_tools", "result = more_tools.work()")
    log = Log(type("Notes", (base, import_module("tools").Pool), {}), size=1)
    log.call(1, "put", "a")
    assert declaration(log) == ["CALLS"]


@pytest.mark.medium
async def test_the_class_of_a_librarys_object_is_watched_and_declared_with_it(notes, install):
    install("tools")
    source = "import tools\nPOOL = tools.Pool()", "POOL.take()"
    log = Log(notes(*source), size=1)
    log.call(1, "put", "a")
    assert declaration(log) == ["Pool.made"]
    log.start(1, notes(*source), caches=["POOL"])
    log.call(1, "put", "b")
    log.save(1)


async def test_a_variable_that_only_shares_its_name_with_an_attribute_is_not_watched(notes):
    log = Log(notes("import helper\nhelper.LIMIT = 1", "self.SEEN = helper.LIMIT"), size=1)
    sys.modules["helper"].SEEN["by the application"] = 1
    log.call(1, "put", "a")
    log.save(1)


async def test_a_new_queue_in_place_of_a_used_one_ends_the_alarm(notes):
    statement = "global KEYS; KEYS = KEYS if key else queue.Queue(); key and KEYS.put(key)"
    log = Log(notes("import queue\nKEYS = queue.Queue()", statement), size=1)
    log.call(1, "put", "a")
    assert declaration(log) == ["KEYS"]
    log.call(1, "put", "")
    log.save(1)


async def test_a_declared_variable_is_not_searched_for_changes(notes):
    head = "import array\nclass Rows(array.array):\n  reads = 0\n"
    head += "  def __reduce_ex__(self, _): Rows.reads += 1; return 'TABLE'"
    log = Log(notes("", "pass"), size=1)
    log.start(1, notes(f"{head}\nTABLE = Rows('b')", "len(TABLE)"), caches=["TABLE", "reads"])
    log.call(1, "put", "a")
    before = sys.modules["app"].Rows.reads
    assert before
    assert log.digests()
    log.save(1)
    assert sys.modules["app"].Rows.reads == before
