"""Which runs have the faults at calls, and on which network."""

import pytest

import gong
from gong.harness.errors import InputError
from gong.harness.loading.jobs import prepare
from gong.harness.planning.memory import recipe_of


class Client(gong.StackClient):
    def get(self, key): ...

    def put(self, key, value): ...


class Adapter(gong.System):
    def command(self, node):
        return ["true"]

    def client(self, node):
        return Client()


stack = gong.Test(
    gong.Stack(api=gong.Service("true {port}"), job=gong.Service("true {api.url}"), client=Client)
)
STACK, ADAPTER = {"test": f"{__file__}:stack"}, {"system": f"{__file__}:Adapter"}


@pytest.mark.parametrize("vary", [False, True])
def test_most_default_faults_of_a_stack_are_at_calls(vary):
    runs = (prepare({**STACK, "vary": vary, "seed": seed}) for seed in range(20))
    run = next(
        each for each in runs if recipe_of(dict(each.options.choices)) in (None, "all faults")
    )
    kinds = [fault.kind for fault in run.plan]
    assert kinds.count("calls") > len(kinds) / 2


@pytest.mark.parametrize(
    ("faults", "kind"),
    [("all,-kill,-hold-request", "calls"), ("calls:job,-kill,-hold-request", "calls:job")],
)
def test_an_action_can_be_left_out(faults, kind):
    kinds = prepare({**STACK, "faults": faults}).kinds
    assert kinds[kind].choices == (
        "lose-response",
        "pause-caller",
        "http-504",
        "http-503",
        "http-429",
    )


def test_an_adapter_gets_proxies_if_it_names_the_fault():
    assert prepare({**ADAPTER, "faults": "lose-response"}).options.network == "proxies"


@pytest.mark.medium
@pytest.mark.parametrize(
    ("given", "problem"),
    [({"network": "direct"}, "a direct network"), ({"faults": "calls,lose"}, "proxies cannot")],
)
def test_a_network_without_proxies_is_refused(given, problem):
    with pytest.raises(InputError, match=problem):
        prepare({**ADAPTER, "faults": "calls", **given})
