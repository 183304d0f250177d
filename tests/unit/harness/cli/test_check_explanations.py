"""The explanations of the example histories show every operation that they rely on."""

import pytest

from tests.support.command_line import Gong, caller
from tests.support.paths import TESTS

HISTORIES = TESTS / "data" / "histories"


@pytest.fixture
def gong(capsys: pytest.CaptureFixture[str]) -> Gong:
    return caller(capsys)


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        ("bad/counter-lost-add.operations.jsonl --model counter", "These adds are steps 1 and 2."),
        ("bad/kv-lost-append.jsonl", 'It ends with "b", the string from step 2.'),
        ("bad/register-reads-disagree.jsonl", "had changed to 2, the value from step 2."),
        ("bad/register-reads-disagree.jsonl", "write 1 started, overlapped steps 2 to 5, and"),
        (
            "mdl/bad/t1-later-without-earlier.jsonl --consistency mdl",
            "linearizable, which is a weaker guarantee",
        ),
    ],
)
def test_an_explanation_is_complete(gong: Gong, arguments: str, expected: str) -> None:
    file, *options = arguments.split()
    out = gong("check", HISTORIES / file, *options).out
    assert expected in out
    assert "involved" not in out
