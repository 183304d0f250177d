"""Write the history of a run step by step, on a clock that advances by 1 ms for each event."""

from gong.history import Recorder


class ScriptedRun:
    """One client of the key "x" on three nodes. Only responses name the node."""

    def __init__(self, path):
        self.path = path
        self.history = path / "history.jsonl"
        self.now = 0
        self.recorder = Recorder(self.history, self._tick, header={"model": "kv", "nodes": 3})

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.recorder.close()

    def _tick(self):
        self.now += 1_000_000
        return self.now

    def wait(self, seconds):
        self.now += seconds * 10**9

    def mark(self, f, **value):
        self.recorder.mark(f, value)

    def put(self, value, *, node=None, key="x"):
        self.recorder.ok(self.recorder.invoke(0, "put", value, key=key), value, node=node)

    def get(self, value, *, node=None):
        self.recorder.ok(self.recorder.invoke(0, "get", key="x"), value, node=node)

    def fail(self, error):
        self.recorder.fail(self.recorder.invoke(0, "get", key="x"), error)
