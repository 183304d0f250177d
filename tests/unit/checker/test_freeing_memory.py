"""A search frees its memory when it ends, although the garbage collector is paused during a check."""

import gc

import pytest

from benchmarks.built_in_models.models import history_of
from benchmarks.built_in_models.transactions import lines_of
from gong.checker import find_model
from gong.checker.formal import check
from gong.checker.mvcc.replay import Replay
from gong.checker.support.garbage import without_gc
from gong.checker.transactions.search import ScheduleSearch
from gong.history import load
from tests.support.checker.predicates import SimulatedTable


def left_behind(kind, history, model):
    def count():
        return sum(type(one) is kind for one in gc.get_objects())

    with without_gc():
        before = count()
        assert check(history, find_model(model), engine="reference")
        return count() - before


def test_the_search_for_a_schedule_is_freed(tmp_path):
    path = tmp_path / "predicates.jsonl"
    steps = SimulatedTable("serializable", is_whole_table=False).run(50)
    path.write_text("".join(lines_of(steps, "jsonl")))
    assert left_behind(ScheduleSearch, load(path), "txn-rw-register") == 0


@pytest.mark.slow
def test_the_log_of_changes_is_freed():
    assert left_behind(Replay, history_of("watch", 3000, loses_write=False), "watch") == 0
