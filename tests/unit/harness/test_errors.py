"""An input error has the parts of its message as values."""

from copy import copy

from gong import InputError


def test_an_input_error_keeps_its_parts_when_it_is_rebuilt_as_for_a_worker():
    error = copy(InputError("it is full", where="--out"))
    assert (str(error), error.where, error.problem) == ("--out: it is full", "--out", "it is full")
