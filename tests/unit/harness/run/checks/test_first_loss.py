"""The hints of a run that failed because its values were long."""

import pytest

from gong.harness.run.checks.first_loss import long_value_hints
from gong.harness.workloads.write_once import value_of
from gong.history import Recorder, load


@pytest.fixture
def hints(tmp_path):
    def hints(sizes, recover, *, has_server_failed=False, **stated):
        """Write a value of each size, and then read the values that `recover` makes of them."""
        values = [value_of(number, size) for number, size in enumerate(sizes)]
        with Recorder(tmp_path / "history.jsonl") as recorder:
            for number, value in enumerate(values):
                recorder.ok(recorder.invoke(0, "put", value, key=f"k{number}"))
            for number, value in enumerate(recover(values)):
                recorder.ok(recorder.invoke(0, "get", key=f"k{number}"), value)
        history = load(tmp_path / "history.jsonl")
        return " ".join(long_value_hints(history, has_server_failed=has_server_failed, **stated))

    return hints


@pytest.mark.parametrize("padding", ["", "\0\0", "  "])
def test_a_cut_off_copy_is_named(hints, padding):
    hint = hints([0, 1000], lambda values: [values[0], values[1][:200] + padding])
    assert "k1 returned a cut-off copy of its value: the first 200 of the 1,000 bytes" in hint
    assert "value_bytes_max" in hint


def test_a_stated_limit_is_quoted(hints):
    hint = hints([1000], lambda values: [values[0][:200]], value_bytes_max=1000)
    assert hint.endswith("lower the adapter's `value_bytes_max`, which is 1,000.")


def test_the_loss_of_only_long_values_is_named(hints):
    sizes = [1000, 0, 5000, 100] * 3
    hint = hints(sizes, lambda values: [v if len(v) < 256 else None for v in values])
    assert "each had at least 1,000 bytes, and those that survived had at most 100." in hint


def test_a_few_lost_values_may_be_the_longest_by_chance(hints):
    assert not hints(
        [0, 100, 0, 0, 5000], lambda values: [v if len(v) < 99 else None for v in values]
    )


def test_a_value_of_a_few_bytes_is_not_called_long(hints):
    assert not hints([12, 0], lambda values: [None, values[1]])


def test_a_recovery_that_stops_at_a_long_value_is_named(hints):
    hint = hints([100, 5000, 0], lambda values: [values[0], None, None])
    assert "The oldest value that was lost, that of k1, had 5,000 bytes." in hint


@pytest.mark.parametrize("kept", [0, 2, 3])
def test_an_ordinary_loss_gets_no_hint(hints, kept):
    assert hints([5000, 0, 1000], lambda values: values[:kept] + [None] * (3 - kept)) == ""


@pytest.mark.parametrize(("size", "is_named"), [(100, False), (5000, True)])
def test_a_server_that_failed_may_have_choked_on_a_long_value(hints, size, is_named):
    assert ("up to 5,000 bytes" in hints([size], lambda _: [], has_server_failed=True)) == is_named


@pytest.mark.parametrize(("later_node", "is_lost"), [("n1", False), ("n2", True)])
def test_a_value_that_its_node_returns_later_was_only_stale(tmp_path, later_node, is_lost):
    short, long = value_of(0, 100), value_of(1, 5000)
    reads = [("k0", "n1", short), ("k1", "n1", None), ("k1", later_node, long), ("k2", "n1", None)]
    with Recorder(tmp_path / "history.jsonl") as recorder:
        recorder.ok(recorder.invoke(0, "put", short, key="k0"))
        recorder.ok(recorder.invoke(0, "put", long, key="k1"))
        recorder.ok(recorder.invoke(0, "put", value_of(2, 0), key="k2"))
        for key, node, value in reads:
            recorder.ok(recorder.invoke(0, "get", key=key, node=node), value)
    hints = long_value_hints(load(tmp_path / "history.jsonl"), has_server_failed=False)
    assert bool(hints) == is_lost
