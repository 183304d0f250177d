# ruff: noqa: ANN001, ANN201, D100, D101, D102, INP001 - the test of docs/applications/stacks.md
import gong


class Shop(gong.StackClient):
    def order(self, number):
        self.api.post("/orders", json={"order": number})


shop = gong.Stack(
    api=gong.Service("python api.py {host} {port}", env={"PAYMENTS_URL": "{payments.url}"}),
    payments=gong.Provider(id="order", idempotency_header="Idempotency-Key"),
    client=Shop,
)
orders = gong.Workload(
    lambda context: gong.Request("order", value=1000 + context.serial),
    invariants=gong.exactly_once("order", "payments"),
)
test = gong.Test(shop, orders, virtual_time=True, time_limit_s=10)
