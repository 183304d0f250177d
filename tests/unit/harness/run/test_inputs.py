"""What decides a run: the names of its options, its random streams, and its stored plan."""

import json
from dataclasses import replace
from importlib.metadata import version

import msgspec
import pytest

import gong
from gong.harness.faults.plan import CallFault, Step
from gong.harness.planning.options import RunOptions
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.supervised.child import Inputs
from gong.harness.run.supervised.inputs import _repeated_inputs
from gong.harness.streams import reseed_streams, stream
from gong.harness.virtual.fingerprint import Fingerprint
from tests.support.harness.fault_schedule import fault


def test_a_test_accepts_the_names_of_the_flags():
    test = gong.Test(nodes=3, fault_interval_s=2, time_limit_s=9)
    assert test == gong.Test(replicas=3, nemesis_interval_s=2, time_limit_s=9)
    assert replace(test, nodes=5).replicas == replace(test, replicas=5).nodes == 5
    assert test.place.startswith("test_inputs.py")


def test_a_stream_depends_only_on_its_seed_and_its_name_until_a_branch():
    first, same, other = stream(1, "link", 2), stream(1, "link", 2), stream(1, "link", 3)
    assert first.random() != other.random()
    reseed_streams(7)
    assert same.random() != stream(1, "link", 2).random() == stream(1, "link", 2).random()


def test_an_edit_of_a_plan_is_noticed_and_another_layout_is_not(tmp_path):
    run, path = RunDirectory(tmp_path), tmp_path / "plan.json"
    run.virtual_inputs.parent.mkdir()
    run.virtual_inputs.write_text('{"plan": []}')
    run.write_plan((fault("hold", 1, 0.1, steps=(Step(kind="pause"),)),))
    path.write_text(json.dumps(stored := json.loads(path.read_text()), sort_keys=True))
    assert not run.has_edited_plan()
    path.write_text(path.read_text().replace("pause", "kill"))
    assert run.has_edited_plan()
    path.write_text(json.dumps({"faults": stored["faults"]}))
    assert run.has_edited_plan()


@pytest.mark.parametrize("is_upgraded", [False, True])
@pytest.mark.parametrize(
    "chosen",
    [
        {"steps": (Step(kind="kill-caller"),)},
        {"call": CallFault(action="kill-caller", call="api → db: COMMIT", at="response")},
    ],
)
def test_another_version_of_gong_replays_the_recorded_choices(tmp_path, chosen, is_upgraded):
    options, planned = RunOptions(out=tmp_path), (fault("calls", 1, 0.1),)
    run, recorded = RunDirectory.create(options), (fault("calls", 1, 0.1, **chosen),)
    run.write_plan(recorded)
    run.virtual_inputs.parent.mkdir()
    inputs = Inputs(options=options.as_json(), plan=planned, kinds=("calls",))
    run.virtual_inputs.write_bytes(msgspec.json.encode(inputs))
    machine = {"the version of gong": "0.3.0" if is_upgraded else version("gong")}
    earlier = Fingerprint(digest="", outputs={}, files={}, variables={}, machine=machine)
    repeated = msgspec.json.decode(_repeated_inputs(run, earlier), type=Inputs)
    assert repeated.plan == (recorded if is_upgraded else planned)
