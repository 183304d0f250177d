"""Tasks wait for changes of state, files and leaders, and do little while nothing happens."""

from types import SimpleNamespace

import pytest
import trio
from trio.testing import wait_all_tasks_blocked

from gong.harness.cluster.leadership import wait_leaders
from gong.harness.cluster.polling import QUIET_S
from gong.harness.concurrency.waiting import note_disturbance, notify, until
from gong.harness.files.watching import watching_files


async def test_a_wait_ends_only_if_its_condition_still_holds(nursery):
    state = []
    nursery.start_soon(until, lambda: state)
    await wait_all_tasks_blocked()
    state.append(1)
    notify()
    state.clear()
    await wait_all_tasks_blocked()
    assert nursery.child_tasks
    state.append(1)
    notify()
    await wait_all_tasks_blocked()
    assert not nursery.child_tasks


async def wakes(watch):
    with trio.move_on_after(60):
        await watch.wait()
        return True
    return False


@pytest.mark.parametrize("only_new", [False, True])
async def test_a_watch_reports_each_change_once(tmp_path, autojump_clock, only_new):
    with watching_files(tmp_path):
        (tmp_path / "seen by an earlier watch").touch()
    with watching_files(tmp_path, only_new=only_new) as watch:
        assert not await wakes(watch)
        (tmp_path / "log").touch()
        assert [await wakes(watch), await wakes(watch)] == [True, False]
        (tmp_path / "log").write_text("line")
        assert await wakes(watch) != only_new


async def test_a_directory_that_cannot_be_watched_is_polled(tmp_path, autojump_clock):
    with watching_files(tmp_path / "missing") as watch:
        assert await wakes(watch)


@pytest.mark.parametrize("sign", ["log", "message", "disturbance", "none"])
async def test_a_new_leader_is_noticed_promptly_with_few_questions(
    tmp_path, autojump_clock, nursery, sign
):
    elected, questions, taps = [], [], []

    async def leaders():
        questions.append(trio.current_time())
        return [*elected]

    async def elect():
        await trio.sleep(2)
        elected.append(3)
        signs = {
            "log": (tmp_path / "n3.log").touch,
            "message": lambda: taps[0](3, 1, ""),
            "disturbance": note_disturbance,
        }
        signs.get(sign, bool)()

    nursery.start_soon(elect)
    cluster = SimpleNamespace(
        leaders=leaders, log_of=lambda _: tmp_path / "n1.log", network=SimpleNamespace(taps=taps)
    )
    assert await wait_leaders(cluster, bool, pause_s=0.004) == [3]
    assert trio.current_time() - 2 <= (QUIET_S if sign == "none" else 0.01)
    assert len(questions) < 15


async def test_a_node_that_shows_no_sign_is_asked_seldom_but_still_asked(tmp_path, autojump_clock):
    questions = []

    async def update_leaders(asked):
        questions.extend(asked)
        (tmp_path / "1.log").write_text("." * len(questions))
        return [2] if 2 in asked and trio.current_time() > 1 else []

    cluster = SimpleNamespace(
        nodes=(1, 2),
        update_leaders=update_leaders,
        log_of=lambda node: tmp_path / f"{node}.log",
        network=None,
    )
    with trio.fail_after(1.1 + QUIET_S):
        assert await wait_leaders(cluster, bool) == [2]
    assert 5 * questions.count(2) < questions.count(1)
