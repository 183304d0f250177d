"""An application that charges an order twice after a lost response."""

import ledger

import gong


class Client(gong.StackClient):
    def order(self, number):
        ledger.ask(self.store.address, f"ORDER {number}")

    def charges(self):
        return ledger.ask(self.store.address, "GET charges")


PROGRAM = ["python3", "-I", "-S", ledger.__file__]
stack = gong.Stack(
    store=gong.Service([*PROGRAM, "store", "{port}"]),
    worker=gong.Service([*PROGRAM, "work", "{store.address}"]),
    env={"CHARGE": "CHARGE"},
    client=Client,
    settle_s=2,
)
load = gong.Workload(
    lambda context: gong.Request("order", value=context.serial),
    invariants=gong.exactly_once("order", "charges"),
)
test = gong.Test(stack, load, ["lose-response"], clients=1, rate=2, time_limit_s=6)
