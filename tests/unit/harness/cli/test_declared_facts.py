"""Stamps and deadlines on the command line, in every format, and in recordings and runs."""

import html
import json
import re
import shlex

import pytest
import trio

import gong
from gong.harness import cli
from gong.harness.loading.jobs import prepare
from gong.harness.run.facts import why_facts_are_unused
from gong.harness.testing.recording import SharedRecording

LINES = [
    {"process": 0, "f": "write", "value": 1, "call_s": 0, "return_s": 1, "stamp": ["a", 4]},
    {"process": 1, "f": "write", "value": 2, "call_s": 2, "return_s": None},
    {"process": 2, "f": "cas", "value": [2, 3], "output": False, "call_s": 6, "return_s": 7,
     "stamp": ["a", 4]},
    {"process": 0, "f": "read", "output": 2, "call_s": 8, "return_s": 9, "stamp": ["a", 5]},
]  # fmt: skip


def main(arguments):
    with pytest.raises(SystemExit) as end:
        cli.main(arguments)
    return end.value.code


def written(path, *header):
    path.write_text("".join(f"{json.dumps(line)}\n" for line in (*header, *LINES)))
    return str(path)


@pytest.mark.medium
def test_the_json_and_the_certificate_name_the_assumption(tmp_path, capsys):
    file, certificate = written(tmp_path / "h.jsonl"), str(tmp_path / "c.json")
    check = ["check", file, "--model", "cas-register", "--json", "--certificate", certificate]
    assert main(check) == 0
    assert json.loads(capsys.readouterr().out)["assumptions"] is None
    for seconds, code in [(10, 0), (2, 1)]:
        facts = ["--trust-stamps", "--effect-within", str(seconds)]
        assert main([*check, *facts, "--html", str(tmp_path / "r.html")]) == code
        expected = {"trust_stamps": True, "effect_within_s": seconds}
        assert json.loads(capsys.readouterr().out)["assumptions"] == expected
        assert main(["verify", file, certificate]) == 0
        assert f"takes effect within {seconds} s" in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.parametrize(
    ("declared", "flags", "code"),
    [
        ([], "--trust-stamps --effect-within 2", 1),
        (["stamps", "deadline"], "", 1),
        (["stamps", "deadline"], "--no-trust-stamps --effect-within inf", 0),
    ],
)
def test_the_report_names_the_assumption_and_a_command_with_the_same_verdict(
    tmp_path, declared, flags, code
):
    header = {"history": 1, "effect_within_s": 2, "declared_facts": declared}
    file, report = written(tmp_path / "h.jsonl", header), tmp_path / "r.html"
    check = ["check", file, "--model", "cas-register"]
    assert main([*check, *flags.split(), "--html", str(report)]) == code
    above, command = re.search(r'(?s)<body(.*)id="command">(.*?)<', report.read_text()).groups()
    assert ("This verdict assumes that the stamps give the order" in above) == (code == 1)
    again = shlex.split(html.unescape(command))[1:]
    assert again == [*check, *(flags or "--trust-stamps --effect-within 2").split()]
    assert main(again) == code


@pytest.mark.parametrize("name", ["o.jsonl", "o.operations.jsonl", "o.edn", "o.cbor"])
def test_every_format_keeps_the_stamps_and_the_deadline(tmp_path, name):
    header = {"history": 1, "effect_within_s": 2.5, "declared_facts": ["stamps", "deadline"]}
    file, out = written(tmp_path / "h.jsonl", header), str(tmp_path / name)
    assert main(["convert", file, out]) == 0
    history = gong.load(out)
    assert [o.stamp for o in history.operations] == [("a", 4), None, ("a", 4), ("a", 5)]
    assert {**history.header, **header} == {**history.header, "history": 1}
    check = ["check", out, "--model", "cas-register"]
    assert main(check) == 1
    assert main([*check, "--effect-within", "inf"]) == 0


class Client:
    """Each write gets an earlier position than the one before."""

    position = 9

    def write(self, value):
        self.position -= value
        gong.set_stamp(self.position, shard="s")

    async def read(self):
        await trio.lowlevel.checkpoint()
        gong.set_stamp(3)
        return 1

    def cas(self, old, new):
        return old == new


async def test_a_recording_has_the_stamp_that_each_call_has_set():
    recording = gong.record(Client(), {"write": "write", "read": "read", "cas": "cas"})
    recording.object.write(1)
    recording.object.cas(5, 6)
    await recording.object.read()
    gong.set_stamp(99)
    assert [o.stamp for o in recording.operations] == [("s", 8), None, (0, 3)]
    with pytest.raises(TypeError, match="takes an integer, not '7'"):
        gong.set_stamp("7")


def test_the_fixture_declares_facts_for_its_history():
    recording = SharedRecording()
    client = recording(Client(), model="register", trust_stamps=True)
    client.write(1)
    client.write(2)
    with pytest.raises(AssertionError, match="assumes that the stamps give the order"):
        gong.assert_linearizable(recording, recording.model)
    recording.declare(trust_stamps=False)
    gong.assert_linearizable(recording, recording.model, known_failure="no result")


class Store(gong.System):
    effect_within_s = 3

    def client(self, node):
        return node


def test_a_run_refuses_a_fact_that_its_model_cannot_use_unless_the_adapter_declares_it():
    workload = gong.Workload(lambda _: gong.Request("add", value=1), model="set-full")
    run = prepare({}, test=gong.Test(Store, workload))
    assert "--effect-within does not apply" in why_facts_are_unused(run.system, run.options)
    with pytest.raises(
        gong.InputError, match="--trust-stamps does not apply to the model set-full"
    ):
        prepare({}, test=gong.Test(Store, workload, trust_stamps=True))
