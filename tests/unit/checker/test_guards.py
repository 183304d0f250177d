"""No built-in model reports a bare violation for a common mistake in the recording."""

import re

import pytest

from gong.checker import Invalid, NotLinearizable, OperationError, check, find_model, lint
from gong.checker.input.suspect_answers import LOOKED_AT, placeholders_as_values
from gong.checker.models.by_name import BUILT_IN_NAMES
from tests.support.model_samples import SAMPLES, saved

every_model = pytest.mark.parametrize("name", BUILT_IN_NAMES)

TIMED_OUT = {"outcome": "fail", "error": "timeout", "output": None}


@pytest.fixture(params=["file", "objects"])
def said(request, tmp_path):
    """Return the refusal or the warnings of a violation, or None if there is no violation."""

    def call(name, records):
        history, model = saved(tmp_path / "history.jsonl", records), find_model(name)
        history = history if request.param == "file" else list(history.operations)
        try:
            verdict = check(history, model)
        except OperationError as why:
            return f"refused: {why}"
        is_violation = isinstance(verdict, Invalid | NotLinearizable)
        return " ".join(lint(history, model, verdict)) if is_violation else None

    return call


@every_model
def test_a_correct_recording_gets_its_verdict(name, said):
    assert said(name, SAMPLES[name](7, 7)) is None
    assert not said(name, SAMPLES[name](7, None)).startswith("refused")


@every_model
def test_a_timeout_recorded_as_a_failure_is_named(name, said):
    write, read = SAMPLES[name](7, 7)
    words = said(name, [write | TIMED_OUT, read])
    assert words is None or "record it as info" in words


@every_model
def test_a_timeout_recorded_as_a_result_is_named(name, said):
    write, read = SAMPLES[name](7, "timeout" if name == "unique-ids" else None)
    assert re.match(r"refused.*timeout", said(name, [write | {"output": "timeout"}, read]))


# A mutex has no values, an ID is never written, and an echo that changes a type is wrong.
@pytest.mark.parametrize("name", sorted({*BUILT_IN_NAMES} - {"mutex", "unique-ids", "echo"}))
def test_a_number_read_as_a_string_is_refused(name, said):
    assert re.match(r'refused.*"7"', said(name, SAMPLES[name](7, "7")))


def test_a_lock_timeout_is_a_real_abort(said):
    write, read = SAMPLES["txn-list-append"](7, 7)
    aborted = write | TIMED_OUT | {"error": "Lock wait timeout exceeded"}
    assert said("txn-list-append", [aborted, read]) == ""


def test_a_tolerated_timeout_does_not_hide_a_lost_message(said):
    write, drain = SAMPLES["at-least-once-queue"](7, 7)
    words = said("at-least-once-queue", [write | TIMED_OUT, write | {"value": 8}, drain])
    assert not words.startswith("refused")


def test_a_string_that_is_written_late_is_not_a_recording_error(said):
    values = [*range(LOOKED_AT), "7"]
    adds = [{"f": "add", "value": value} for value in values]
    assert said("eventual-set", [*adds, {"f": "read", "output": values[1:]}]) == ""


def test_a_run_blames_the_system_for_a_changed_type(said):
    with placeholders_as_values():
        assert said("eventual-set", SAMPLES["eventual-set"](7, "7")) == ""
