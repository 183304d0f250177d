"""Assertions count wherever a test makes them, and whatever type their condition has."""

import pytest
from antithesis.assertions import always

from gong.harness.cluster.assertions import collecting_assertions, read_assertions
from gong.harness.cluster.client_assertions import reporting_assertions, variables_of_program


@pytest.mark.parametrize("condition", [False, None, 0, "", [], True, 1, "yes", {"a": 1}])
async def test_each_run_of_a_process_gets_the_assertions_of_its_clients(tmp_path, condition):
    async with collecting_assertions(tmp_path):
        with reporting_assertions(None):
            always(not condition, "It holds", {})
        always(condition, "It holds", {})
    (found,) = read_assertions(tmp_path)
    assert (found.node, found.result) == ("clients", "held" if condition else "broken")


async def test_each_program_of_a_client_gets_its_own_file(tmp_path):
    async with collecting_assertions(tmp_path):
        assert variables_of_program() != variables_of_program()
    assert variables_of_program() == {}
