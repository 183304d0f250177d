"""A class gets each recorded call as the object got it, in memory and after saving."""

import argparse
import collections
import contextlib
import dataclasses
import enum
import heapq
import json
import os
import queue
import types
import warnings
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from fractions import Fraction
from pathlib import PurePath

import pytest
from msgspec.structs import replace

import gong
from gong.checker import ModelError, OperationError
from gong.findings import Kind
from gong.harness.testing.recording import SharedRecording
from gong.harness.timeline.units import doubt_about_unit
from gong.history.analysis import Timings
from gong.history.formats.saving import save
from gong.history.recording.calls import Signature
from gong.history.recording.unseen import _refers_to
from gong.history.typed_values import Decoder, encoded
from gong.introspection.parts import parts_of

Point = collections.namedtuple("Point", "x y")  # noqa: PYI024 - as users write it


@dataclasses.dataclass(order=True)
class Job:
    name: str

    def shout(self):
        return self.name.upper()


class Colour(enum.Enum):
    RED = 1


@pytest.fixture(params=["memory", "jsonl", "cbor"])
def check(request, tmp_path):
    def check(recording, kind):
        history = recording
        if request.param != "memory":
            recording.save(path := tmp_path / f"history.{request.param}")
            history = gong.load(path)
            assert not history.warnings
        return gong.check(history, gong.model_of(kind))

    return check


def by_class(target, kind):
    recording = gong.record(target, kind)
    return recording, recording.object


def by_names(target, kind):
    recording = gong.record(target, {name: name for name in gong.model_of(kind).operations})
    return recording, recording.object


def by_fixture(target, kind):
    recording = SharedRecording()
    return recording, recording(target, model=kind)


each_way = pytest.mark.parametrize("record", [by_class, by_names, by_fixture])


class Heap:
    def __init__(self):
        self.items = []

    def put(self, item, block=True, timeout=None):
        heapq.heappush(self.items, item)

    def get(self, block=True, timeout=None):
        if not self.items:
            raise queue.Empty
        return heapq.heappop(self.items)


@pytest.mark.medium
@each_way
@pytest.mark.parametrize("kind", [queue.PriorityQueue, queue.Queue])
def test_a_pair_is_one_argument(record, check, kind):
    recording, jobs = record(kind(), Heap)
    jobs.put((2, "b"))
    jobs.put((1, "a"), timeout=1)
    jobs.get()
    assert bool(check(recording, Heap)) == (kind is queue.PriorityQueue)


class Cache:
    def __init__(self):
        self.entries = {}

    def put(self, key, value, timeout=0):
        self.entries[key] = value if timeout else None

    def get(self, key):
        return self.entries.get(key)


class Client(Cache):
    def put(self, value, key, *, timeout=300):
        super().put(key, value, timeout)

    def get(self, key, default=None, block=True):
        return self.entries.get(key, default)


@pytest.mark.parametrize("record", [by_class, by_fixture])
def test_arguments_go_to_the_parameters_of_their_names_with_the_defaults_of_the_object(
    record, check
):
    recording, cache = record(Client(), Cache)
    cache.put("blue", (1, 2))
    cache.put(key="b", value="red", timeout=0)
    assert [cache.get((1, 2), None), cache.get("b", block=False)] == ["blue", None]
    assert check(recording, Cache)


@each_way
def test_an_argument_that_the_model_lacks_is_refused_by_name(record, check):
    recording, cache = record(Client(), Cache)
    cache.get("a", default=5)
    with pytest.raises(OperationError, match=r"has the argument default.*parameters \(key\)"):
        check(recording, Cache)


def test_a_violation_names_a_timeout_that_may_be_another_parameter():
    class Lasting(Cache):
        def put(self, key, value, ttl=300):
            super().put(key, value, ttl)

    recording, cache = by_class(Cache(), Lasting)
    cache.put("a", 1, 0)
    cache.get("a")
    assert (
        "did not get the argument timeout" in gong.check(recording, gong.model_of(Lasting)).caveat
    )


def test_the_fixture_finds_keys_only_if_every_method_has_one():
    class Register:
        value = None

        def put(self, value):
            self.value = value

        def get(self):
            return self.value

    recording, cache = by_fixture(Cache(), Register)
    cache.put(value=1, key="a", timeout=5)
    cache.get("b")
    assert [(o.key, o.value) for o in recording.operations] == [("a", 1), ("b", None)]
    assert gong.check(recording, recording.model)


class Types:
    def name(self, value=5):
        return repr(value)

    def shout(self, job):
        return job.shout()

    def write(self, value):
        return None if value else "empty"

    def cas(self, value):
        return value or None


@pytest.mark.medium
@pytest.mark.parametrize(
    "value", [None, 1.0, (1,), [1], {"a": (1,)}, {"value": 1}, {1}, Point(1, 2), "name", 2**60]
)
def test_an_argument_keeps_its_type(check, value):
    recording, types = by_class(Types(), Types)
    types.name(1)
    types.name(value)
    assert check(recording, Types)


def test_the_names_of_built_in_operations_do_not_change_a_result(check):
    recording, types = by_class(Types(), Types)
    assert [types.write(1), types.cas(0), types.cas(7)] == [None, None, 7]
    assert check(recording, Types)


@pytest.mark.parametrize(
    "value",
    [
        b"\0", bytearray(b"a"), float("inf"), -0.0, 1j, -(2**5000), Decimal("1.50"), Fraction(1, 3),
        datetime(2020, 1, 2, tzinfo=UTC), timedelta(1, 2), {(1, 2): frozenset({3})}, range(3),
        collections.deque([1], 2), collections.Counter("aa"), Colour.RED, [Job("a")],
    ],
    ids=lambda value: f"{value!r:.12}",
)  # fmt: skip
def test_a_value_is_rebuilt_from_json(value):
    text = json.dumps(encoded(value, is_copied=True))
    rebuilt = Decoder(__name__).decoded(json.loads(text))
    assert (type(rebuilt), rebuilt) == (type(value), value)


def test_a_file_can_name_only_a_class_of_data():
    decoder = Decoder(__name__)
    assert decoder.decoded({"record": ["queue:Queue", [["maxsize", 1]]]}).maxsize == 1
    assert list(decoder.missing) == ["Queue"]
    with pytest.raises(ValueError, match="is not the encoding of an argument"):
        decoder.decoded({"tuple": 5, "set": 6})


def test_a_dataclass_keeps_its_methods_and_the_contents_that_it_had(tmp_path):
    recording, types = by_class(Types(), Types)
    types.shout(job := Job("a"))
    job.name = "b"
    recording.save(tmp_path / "history.cbor")
    for history in (recording, gong.load(tmp_path / "history.cbor")):
        assert gong.check(history, gong.model_of(Types))


def test_saving_says_which_argument_it_cannot_keep(tmp_path, capsys):
    recording, cache = by_class(Cache(), Cache)
    cache.put("a", 1, timeout=PurePath("x"))
    cache.get("a")
    assert gong.check(recording, gong.model_of(Cache))
    recording.save(tmp_path / "history.jsonl")
    note = capsys.readouterr().err
    assert "operation 0 (put): the file cannot keep an argument of the type Pure" in note
    with pytest.raises(OperationError, match="could not keep an argument of the type Pure"):
        gong.check(gong.load(tmp_path / "history.jsonl"), gong.model_of(Cache))


def test_an_argument_that_is_recognised_by_its_identity_convicts_nobody():
    recording, cache = by_class(Cache(), Cache)
    cache.put(key := Types(), 1, 5)
    cache.get(key)
    with pytest.raises(OperationError, match="Give Types an __eq__"):
        gong.check(recording, gong.model_of(Cache))


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::DeprecationWarning")  # pytest may have threads
def test_a_child_process_keeps_arguments_and_exceptions_too():
    recording, jobs = by_class(queue.LifoQueue(), Heap)
    if (child := os.fork()) == 0:
        with contextlib.suppress(BaseException):
            jobs.put((1, "a"))
            jobs.get()
            jobs.get(block=False)
        os._exit(0)
    os.waitpid(child, 0)
    statistics = gong.check(recording, gong.model_of(Heap)).statistics
    assert (statistics.operations, statistics.crashed) == (3, 0)


def failing(error):
    class Failing(queue.PriorityQueue):
        def get(self, block=True, timeout=None):
            raise error

    return Failing()


def put_and_get(record, error):
    recording, jobs = record(failing(error), Heap)
    jobs.put(1)
    with pytest.raises(type(error)):
        jobs.get()
    return recording


@pytest.mark.medium
@each_way
def test_an_exception_that_the_model_raises_is_a_result(record, check):
    found = check(put_and_get(record, queue.Empty()), Heap).counterexample
    assert "put 1" in found.explanation
    assert "get raised Empty" in found.explanation
    assert "the model expects 1" in found.explanation


def after_timeout():
    error = queue.Empty()
    error.__cause__ = TimeoutError()
    return error


@pytest.mark.parametrize("error", [KeyError(), ConnectionResetError(), after_timeout()], ids=repr)
def test_the_other_exceptions_are_no_results(check, error):
    verdict = check(put_and_get(by_class, error), Heap)
    assert Kind.NO_RESULT in [doubt.kind for doubt in verdict.doubts]
    assert f"{type(error).__name__}()" in verdict.explanation
    assert verdict.formal.statistics.crashed == 1


def test_an_exception_ends_its_operation(check):
    recording, jobs = by_class(queue.PriorityQueue(), Heap)
    with pytest.raises(queue.Empty):
        jobs.get(block=False)
    jobs.put(1)
    with warnings.catch_warnings(action="error"):
        assert check(recording, Heap).witness.order == (0, 1)


def test_an_acknowledgement_that_comes_and_goes_is_not_passed_in_silence():
    class Moody:
        def put(self, key, value, timeout=0):
            return value or None

    recording, cache = by_class(Moody(), Cache)
    cache.put("a", False)
    cache.put("a", True)
    verdict = gong.check(recording, gong.model_of(Cache))
    assert verdict.outcome == "undecided"
    assert "put returned a value in 1 of 2 calls" in verdict.explanation


@pytest.mark.medium
@pytest.mark.parametrize("record", [by_class, by_fixture])
def test_a_class_attribute_that_the_recording_has_filled_is_named(record, check):
    class Vouchers:
        used = set()  # noqa: RUF012 - the mistake

        def redeem(self, code):
            is_new = code not in self.used
            self.used.add(code)
            return is_new

    recording, vouchers = record(Vouchers(), Vouchers)
    vouchers.redeem("A1")
    with pytest.raises(ModelError, match=r"Vouchers\.used, which changed during the recording"):
        check(recording, Vouchers)


def test_a_harmless_change_during_the_recording_hides_no_violation(check):
    class Counted(Heap):
        calls = 0

        def put(self, item):
            Counted.calls += 1
            super().put(item)

    class Lossy(Counted):
        def get(self):
            return 7

    recording, jobs = by_class(Lossy(), Counted)
    jobs.put(1)
    assert check(recording, Counted).formal  # undecided, because nothing has been read
    jobs.get()
    assert check(recording, Counted).counterexample.operation == 1
    assert Counted.calls == 1


def test_a_list_that_still_grows_after_the_recording_is_named(check):
    class Vouchers:
        used = []  # noqa: RUF012 - the mistake

        def redeem(self, code):
            self.used.append(code)
            return self.used.count(code) == 1

    recording, vouchers = by_class(Vouchers(), Vouchers)
    vouchers.redeem("A1")
    with pytest.raises(ModelError, match=r"Vouchers\.used, which changed during the recording"):
        check(recording, Vouchers)


@pytest.mark.medium
@each_way
def test_saving_keeps_the_order_of_a_process_across_an_exception(record, tmp_path):
    class Picky(Heap):
        def reject(self):
            raise ValueError

        def size(self):
            return len(self.items)

    class Forgetful(Picky):
        def size(self):
            return 0

    recording, jobs = record(Forgetful(), Picky)
    jobs.put(1)
    with pytest.raises(ValueError):  # noqa: PT011 - it has no message
        jobs.reject()
    jobs.size()
    history = recording
    for name in ("first.jsonl", "second.cbor"):
        save(tmp_path / name, getattr(history, "history", history))
        history = gong.load(tmp_path / name)
        assert not gong.check(history, gong.model_of(Picky), consistency="sequential")


def test_a_name_that_two_parameters_share_by_chance_does_not_swap_the_arguments(check):
    class Seats(Cache):
        def put(self, seat, name):
            self.entries[seat] = name

    class Redis(Cache):
        def put(self, name, value):
            self.entries[name] = value

    recording, seats = by_class(Redis(), Seats)
    seats.put("1A", "Ann")
    seats.get("1A")
    assert check(recording, Seats)


def test_a_client_may_acknowledge_a_cas_with_none(check):
    class Register:
        value = 0

        def cas(self, old, new):
            if self.value != old:
                return False
            self.value = new
            return True

    class Remote:
        def cas(self, old, new):
            return None

    recording, register = by_class(Remote(), Register)
    register.cas(0, 1)
    assert check(recording, Register)
    register.cas(0, 2)
    assert not check(recording, Register)


@pytest.mark.medium
@pytest.mark.parametrize("record", [by_class, by_fixture])
def test_a_change_that_bypasses_the_methods_convicts_no_object_of_the_model_s_class(record, check):
    recording, cache = record(Cache(), Cache)
    cache.put("a", items := [], 5)
    items.append(1)
    cache.get("a")
    with pytest.raises(OperationError, match="The recording must have missed something"):
        check(recording, Cache)


@pytest.mark.medium
def test_two_objects_or_a_patched_one_can_fail_against_their_own_class(check):
    recording, cache = by_class(Cache(), Cache)
    cache.put("a", 1, 5)
    recording.wrap(Cache()).get("a")
    assert not check(recording, Cache)
    patched = Cache()
    patched.get = lambda key: 2
    recording, cache = by_class(patched, Cache)
    cache.put("a", 1, 5)
    cache.get("a")
    assert not check(recording, Cache)


def test_a_proxy_answers_queries_as_its_object_does_and_makes_no_unseen_change():
    entries = gong.record({}, {"update": "update"}).object
    assert not entries
    entries.update(a=1)
    assert (len(entries), "a" in entries, list(entries)) == (1, True, ["a"])
    with pytest.raises(TypeError, match="Define __setitem__ in the model"):
        entries["b"] = 2


def test_a_generator_is_refused_by_name_and_a_path_is_kept():
    recording, cache = by_class(Cache(), Cache)
    cache.put("a", PurePath("x"), 5)
    cache.get("a")
    assert gong.check(recording, gong.model_of(Cache))
    cache.put("a", (n for n in (1, 2)))
    with pytest.raises(OperationError, match="a generator can be read only once"):
        gong.check(recording, gong.model_of(Cache))


@pytest.mark.slow
def test_a_report_takes_a_class_and_shows_a_checked_exception_as_a_result(tmp_path):
    put_and_get(by_class, queue.Empty()).report(page := tmp_path / "report.html", Heap)
    assert "Empty()" not in page.read_text()
    assert "get raised Empty" in page.read_text()


def test_the_unit_of_a_recording_s_times_is_not_in_doubt():
    recording, jobs = by_class(Heap(), Heap)
    jobs.put(1)
    quick = [replace(o, call_time=1, return_time=2) for o in recording.operations]
    history = dataclasses.replace(recording.history, operations=quick)
    assert doubt_about_unit(history, Timings(history.operations)) is None


@pytest.mark.medium
@pytest.mark.parametrize("success", [True, None])
@pytest.mark.parametrize("is_subclass", [True, False])
def test_none_acknowledges_a_cas_whichever_the_model_returns(check, success, is_subclass):
    class Register:
        value = 0

        def cas(self, old, new):
            if self.value != old:
                return False
            self.value = new
            return success

    class Remote(Register if is_subclass else object):
        def cas(self, old, new):
            return None

    recording, register = by_class(Remote(), Register)
    register.cas(0, 1)
    assert check(recording, Register)
    register.cas(0, 2)
    assert "cas [0, 2] returned null" in check(recording, Register).counterexample.explanation


class Shelves:
    def __init__(self):
        self.created, self.limit, self.items = os.urandom(8), 3, {"a": [], "job": Job("")}

    def put(self, key, value):
        self.items[key] = value

    def add(self, key, item):
        self.items[key].append(item)

    def get(self, key):
        return self.items[key]

    def copied(self, key):
        return list(self.items[key])

    def state(self):
        return repr([self.limit, self.items])

    def pause(self):
        pass


class Overlapping(Shelves):
    """Another call runs during `pause`."""

    def pause(self):
        self.other()

    def other(self):
        pass

    def grow(self):
        self.limit += 1


def changed_argument(shelves):
    shelves.put("b", {"items": (items := [])})
    shelves.get("a")
    items.append(1)


@pytest.mark.medium
@pytest.mark.parametrize("record", [by_class, by_fixture])
@pytest.mark.parametrize(
    ("change", "words"),
    [
        (lambda shelves: setattr(shelves, "limit", 4), r"self\.limit was assigned"),
        (changed_argument, "an argument of put, which the object shares"),
        (lambda shelves: shelves.get("a").append(1), "a result of get, which the object shares"),
        (None, r"began with another value of self\.items"),
    ],
)
def test_an_unseen_change_convicts_no_object_whose_calls_overlap(record, check, change, words):
    recording, shelves = record(target := Overlapping(), Shelves)
    target.other = lambda: shelves.copied("a")
    if change is None:
        target.items["b"] = 1
    shelves.pause()
    if change is not None:
        change(shelves)
    shelves.state()
    with pytest.raises(OperationError, match=f"(?s){words}.*is real:.*state returned"):
        check(recording, Shelves)


BYPASSES = [
    lambda shelves: shelves.items.pop("a"),
    lambda shelves: shelves.items.update(a=[1]),
    lambda shelves: shelves.items["a"].append(1),
    lambda shelves: setattr(shelves.items["job"], "name", "new"),
    lambda shelves: shelves.grow(),
]


@pytest.mark.medium
@pytest.mark.parametrize("change", BYPASSES, ids=range(len(BYPASSES)))
def test_a_change_of_the_original_is_noticed_between_calls(check, change):
    recording, shelves = by_class(target := Overlapping(), Shelves)
    shelves.pause()
    change(target)
    shelves.state()
    with pytest.raises(OperationError, match="changed while no recorded call ran"):
        check(recording, Shelves)


@pytest.mark.medium
@pytest.mark.parametrize("change", BYPASSES[:-1], ids=range(len(BYPASSES) - 1))
def test_a_change_through_the_proxy_is_noticed_even_while_a_call_runs(check, change):
    recording, shelves = by_fixture(target := Overlapping(), Shelves)
    target.other = lambda: change(shelves)
    shelves.pause()
    shelves.state()
    with pytest.raises(OperationError, match=r"self\.items was used"):
        check(recording, Shelves)


class Lying(Overlapping):
    def state(self):
        return ""


def test_a_change_after_a_violation_does_not_hide_it(check):
    recording, shelves = by_class(Lying(), Shelves)
    shelves.state()
    shelves.items.clear()
    shelves.limit = 4
    shelves.state()
    assert check(recording, Shelves).counterexample.operation == 0


def test_an_assignment_that_cannot_affect_the_model_hides_no_violation(check):
    recording, shelves = by_class(Lying(), Shelves)
    shelves.pause()
    shelves.limit, shelves.verbose = 3, True
    shelves.state()
    assert "self.verbose was assigned" in check(recording, Shelves).caveat


def test_the_changes_of_overlapping_calls_are_not_unseen(check):
    recording, shelves = by_class(target := Lying(), Shelves)
    target.other = lambda: (shelves.copied("a"), target.grow(), shelves.copied("a"))
    shelves.pause()
    shelves.state()
    assert not check(recording, Shelves)


def test_a_violation_says_that_it_assumes_that_all_changes_were_recorded(check):
    recording, jobs = by_class(target := queue.PriorityQueue(), Heap)
    target.put(1)
    jobs.get()
    assert "all changes to it were recorded" in check(recording, Heap).caveat


@pytest.mark.medium
def test_changes_that_the_model_sees_or_that_have_no_effect_hide_no_violation(check):
    recording, shelves = by_class(Lying(), Shelves)
    shelves.limit = 3
    shelves.put("b", [])
    shelves.get("b")
    shelves.add("b", 1)
    shelves.copied("b").clear()
    assert shelves.limit == 3
    shelves.state()
    shelves.limit = 4
    assert not check(recording, Shelves)


def test_the_search_for_a_shared_part_does_not_run_a_property_of_a_proxy():
    class Proxy:
        __dict__ = property(lambda _: pytest.fail("the property ran"))

    part = []
    rebuilt = type("Rebuilt", (), dict(vars(Heap)))  # it has the descriptor of another class
    assert _refers_to([Proxy(), rebuilt(), [part]], part)


def test_a_change_to_an_object_that_a_method_has_returned_is_noticed():
    recording, shelves = by_class(Overlapping(), Shelves)
    shelves.get("job").name = "new"
    shelves.state()
    with pytest.raises(OperationError, match="a result of get, which the object shares"):
        gong.check(recording, gong.model_of(Shelves))


@dataclasses.dataclass(slots=True)
class SlottedJob:
    name: str


class Board:
    def __init__(self):
        self.jobs = [None] * 1000  # the items of so long a list are not compared
        self.counts = collections.Counter()

    def add(self, job):
        self.jobs.append(job)

    def last_name(self):
        return self.jobs[-1].name

    @property
    def counted(self):
        return list(self.counts)


@pytest.mark.medium
@pytest.mark.parametrize("kind", [Job, SlottedJob, types.SimpleNamespace, argparse.Namespace])
def test_a_change_to_a_shared_argument_is_noticed_wherever_it_keeps_its_attributes(kind):
    class Derived(Board):
        """gong never convicts the model's own class if no calls overlap."""

    recording, board = by_class(Derived(), Board)
    job = kind(name="old")
    board.add(job)
    job.name = "new"
    board.last_name()
    with pytest.raises(OperationError, match="an argument of add, which the object shares"):
        gong.check(recording, gong.model_of(Board))


@pytest.mark.parametrize(
    ("value", "change"),
    [({"a": 1}, lambda one: one.update(b=one.pop("a"))), (bytearray(b"ab"), bytearray.reverse)],
)
def test_a_renamed_key_and_a_reused_buffer_are_noticed(value, change):
    recording, shelves = by_class(Overlapping(), Shelves)
    shelves.put("b", value)
    shelves.state()
    assert "unseen_changes" not in str(recording.header)
    change(value)
    shelves.state()
    with pytest.raises(OperationError, match="an argument of put, which the object shares"):
        gong.check(recording, gong.model_of(Shelves))


def test_an_attribute_counts_only_once_towards_the_parts_that_are_examined():
    assert parts_of(Job("name")) == ["name"]


def test_looking_at_an_object_does_not_excuse_its_violation():
    class Broken(Board):
        def last_name(self):
            return "wrong"

    broken = Broken()
    recording, board = by_class(broken, Board)
    board.add(Job("right"))
    assert board.counted == []
    assert vars(broken.counts) == {}  # this creates the dictionary
    board.last_name()
    assert gong.check(recording, gong.model_of(Board)).counterexample


def test_an_annotation_may_name_a_type_that_was_not_imported():
    class Echo:
        def echo(self, value: OnlyForTypeCheckers):  # noqa: F821
            return value

    recording, echo = by_class(Echo(), Echo)
    echo.echo(1)
    assert gong.check(recording, gong.model_of(Echo))


@pytest.mark.parametrize(
    "method",
    [
        lambda: None,
        lambda key, value: None,
        lambda key, /, default=0, *, timeout=None: None,
        lambda key, *rest, limit=3, **others: None,
        lambda key, *, limit: None,
        lambda key, default=0, *, limit: None,
        {}.update,
    ],
    ids=range(7),
)
def test_the_shortcut_binds_arguments_as_inspect_does(method):
    signature = Signature(method)
    for length in range(4):
        args = tuple(range(length))
        assert signature.bind(args, {}) == signature._bind(args, {})
