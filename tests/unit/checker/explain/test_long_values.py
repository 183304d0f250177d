"""An explanation shortens a long value, and still shows the part of it that is wrong."""

import io
import json

import gong


def explanation(model, *steps):
    lines = (
        json.dumps(
            {
                "process": 0,
                "f": f,
                "value": value,
                "output": output,
                "call": 2 * at,
                "return": 2 * at + 1,
            }
        )
        for at, (f, value, output) in enumerate(steps)
    )
    history = gong.load(io.BytesIO("".join(f"{line}\n" for line in lines).encode()))
    return gong.check(history, model).counterexample.explanation


def wide(value):
    return {"a" * 40: False, "value": value, "z" * 40: False}


def test_values_that_differ_only_in_their_middle_are_told_apart():
    steps = ("write", wide(4711), None), ("write", wide(5150), None), ("read", None, wide(4711))
    text = explanation("register", *steps)
    assert '"value": 4711' in text
    assert '"value": 5150' in text


class Counter:
    def __init__(self):
        self.total = 0

    def add(self, amount):
        self.total += amount

    def get(self):
        return wide(self.total)


def test_the_wrong_field_of_a_wide_result_is_named():
    text = explanation(gong.model_of(Counter), ("add", 3, None), ("get", None, wide(5150)))
    assert 'has 5150 at ["value"], where the model expects 3' in text
