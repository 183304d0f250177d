"""No call through a recorded client goes unchecked in silence."""

import sqlite3

import pytest

import gong
from gong.checker.assertion import ConsistencyError
from gong.harness.adapters import System
from gong.harness.testing.errors import Misuse
from gong.harness.testing.evidence import Evidence
from gong.harness.testing.failures import Failures
from gong.harness.testing.recording import SharedRecording
from gong.harness.testing.systems import Systems


class Client:
    """A store whose lock is always granted."""

    def __init__(self, data):
        self.data = data
        self.connection = sqlite3.connect(":memory:")

    def get(self, key):
        self.connection.execute("select 1")  # fails on another thread
        return self.data.get(key)

    def put(self, key, value):
        self.data[key] = value

    def acquire(self, key):
        return True

    def release(self, key):
        return True

    def flush(self):
        return "flushed"

    def close(self):
        self.connection.close()


class Adapter(System):
    nodes = 2

    def __init__(self):
        self.data = {"k0": "old"}

    def client(self, node):
        return Client(self.data)


@pytest.fixture
def evidence(tmp_path):
    return Evidence("test", Failures(tmp_path))


@pytest.fixture
def store(evidence, tmp_path):
    with Systems(evidence, lambda name: tmp_path / name) as systems:
        yield systems(Adapter)


@pytest.mark.medium
@pytest.mark.parametrize("model", [None, "mutex"])
def test_a_lock_that_is_granted_twice_fails_a_test_that_also_uses_keys(store, evidence, model):
    store.client(1).put("x", 1)
    store.client(1).get("x")
    store.client(1, model=model).acquire("a")
    evidence.judge()
    store.client(2, model=model).acquire("a")
    with pytest.raises(ConsistencyError, match="Lock held twice"):
        evidence.judge()


def test_a_method_that_no_model_has_is_named_in_a_note(store):
    client = store.client()
    client.get("x")
    assert client.unchecked.flush() == "flushed"
    assert gong.check(store.recording, "kv").caveat is None
    assert client.flush() == "flushed"
    assert gong.check(store.recording, "kv").caveat.endswith("not recorded: flush")


def test_an_operation_of_another_model_leaves_the_fixture_recording_undecided():
    recording = SharedRecording()
    client = recording(Client({}), model="kv")
    client.get("x")
    client.close()
    assert gong.check(recording, "kv")
    client.acquire("a")
    (doubt,) = gong.check(recording, "kv").doubts
    assert (doubt.kind, doubt.subject) == ("unchecked call", "acquire")


def test_a_client_stays_on_its_thread_and_uses_the_keys_of_its_run(store):
    assert store.client().get("k0") is None


def test_a_fault_without_a_hook_is_refused(store):
    with pytest.raises(Misuse, match="must implement `kill` and `start`"):
        store.kill(1)


def test_a_class_receives_the_key_as_an_argument_only_if_its_method_has_room():
    class Store:
        def put(self, key, value): ...

    class Register:
        def put(self, value): ...

    for kind, expected in ((Store, (None, ["x", 1])), (Register, ("x", 1))):
        recording = SharedRecording()
        recording(Store(), model=kind).put("x", 1)
        assert [(one.key, one.value) for one in recording.operations] == [expected]


def test_a_refused_fault_is_reported_without_the_flag(store):
    with pytest.raises(Misuse, match=r"^cannot inject kill:db: "), store.inject("kill:db"):
        pass


@pytest.mark.medium
@pytest.mark.parametrize("declared_by", [None, "the fixture", "the system", "the adapter"])
def test_a_test_that_only_writes_passes_only_with_a_declaration(evidence, tmp_path, declared_by):
    class Declaring(Adapter):
        known_doubts = ("no result",) if declared_by == "the adapter" else ()

    with Systems(evidence, lambda name: tmp_path / name) as systems:
        store = systems(
            Declaring, known_failure="no result" if declared_by == "the system" else None
        )
        if declared_by == "the fixture":
            evidence.recording(Client({}), model="kv", known_failure="no result").close()
        store.client().put("x", 1)
        if declared_by is None:
            with pytest.raises(ConsistencyError, match='known_failure="no result"'):
                evidence.judge()
        else:
            evidence.judge()
