"""The stamps and the deadline that a run declares, and whether its check can use them."""

from gong.checker import UnsupportedError, find_model
from gong.checker.assumptions import Assumptions
from gong.checker.formal import reject_unusable
from gong.checker.input.guarantee_lists import guarantees
from gong.checker.models.by_name import BUILT_IN_NAMES
from gong.harness.planning.options import RunOptions
from gong.harness.run.system_under_test import SystemFactory
from gong.harness.run.user_tests.references import PYTEST
from gong.harness.workloads.custom import model_of


def declared_facts(options: RunOptions) -> Assumptions:
    """Return what the test, its adapter or the command line has declared."""
    return Assumptions(trust_stamps=options.trust_stamps, effect_within_s=options.effect_within_s)


def why_facts_are_unused(system: SystemFactory, options: RunOptions) -> str | None:
    """Return why the check of this run cannot use the declared facts, if there are any."""
    facts = declared_facts(options)
    if not facts or options.test == PYTEST:  # a test function chooses its model later
        return None
    header, workload = system.header(options), system.test.own_workload
    if workload is not None:
        model = model_of(workload)
    else:
        model = find_model(header["model"]) if header["model"] in BUILT_IN_NAMES else None
    if model is None:
        return f"{facts.flags[0]} does not apply to a workload without a model"
    try:
        for guarantee in guarantees(model, options.consistency or header.get("consistency")):
            reject_unusable(facts, model, guarantee)
    except UnsupportedError as why:
        return str(why)
    return None
