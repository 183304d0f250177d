"""A known failure that is misspelt is refused, and one that is spelled correctly never is."""

import re
from pathlib import Path

import pytest

import gong
from gong.harness.errors import InputError
from gong.harness.loading.jobs import prepare
from gong.harness.run.declarations import patterns_in
from gong.harness.run.failure_names import NAMES

CHECKER = Path(gong.checker.__file__).resolve().parent


def declare(value, **named):
    return prepare({"known_failure": value}, **named)


@pytest.mark.parametrize(
    "value",
    [
        "G2-item",
        "G-single-item-realtime,lost effect",
        "violation after disk-full, disk-sync-error, http-504",
        "server exited: No space left after disk-full",
        "stuck after kill:replica-7",
        "broken invariant no_overdraft",
        "in send_metrics|QueueFull",
        "QueueFull",
        "timed out after 5s",
        "crash in the handler",
        "(crashed)",
    ],
)
def test_a_correct_declaration_is_accepted(value):
    assert declare(value).options.known_failures == [value]


@pytest.mark.parametrize(
    ("value", "said"),
    [
        ("lost wirte", "no failure 'lost wirte'; the closest is 'lost write'"),
        ("g2-item", "the closest is 'G2-item'"),
        ("data loss after power-cut", "no failure 'data loss'"),
        ("stuck,hanging", "no failure 'hanging'"),
        ("lost write after powercut", "no fault 'powercut'; the closest is 'power-cut'"),
        ("lost write after reboot", "no fault 'reboot'"),
        ("lost write after kill:db", "no role or node 'db'"),
        ("lost write after power cut", "expected ANOMALY"),
        ("lost write afer kill", "expected ANOMALY"),
        ("stale read|lost write", "expected ANOMALY"),
        ("stale read or lost write after kill", "expected ANOMALY"),
        ("lost write after", "expected ANOMALY"),
        ("stuck:n1", "expected ANOMALY"),
    ],
)
def test_a_misspelt_declaration_is_refused(value, said):
    with pytest.raises(InputError, match=re.escape(said)):
        declare(value)
    assert declare(value, plan=())  # an earlier version may have stored it


def test_a_name_is_not_also_a_regular_expression():
    assert patterns_in(["stuck", "crash: x", "stuck|crash", "Full"]) == ["stuck|crash", "Full"]


def test_each_anomaly_that_a_model_counts_can_be_declared():
    sources = [p.read_text() for p in (CHECKER / "guarantees").rglob("*.py")]
    constants = dict(re.findall(r'(?m)^([A-Z_]+): Final = "(.+)"$', "\n".join(sources)))
    counted = {constants[n] for n in re.findall(r"is_first\(([A-Z_]+)[,)]", "\n".join(sources))}
    of_mvcc = re.findall(
        r'(?m)^[A-Z_]+: Final = "(.+)"$', (CHECKER / "mvcc/findings.py").read_text()
    )
    assert len(counted) > 10
    assert {*counted, *of_mvcc} <= {*NAMES}
