"""Every order that is accepted gets exactly one invoice."""

import time

import gong


class Billing(gong.StackClient):
    def order(self, order_id):
        try:
            self.web.put(f"/orders/{order_id}")
        except gong.HttpError:  # the real clients also try again
            time.sleep(3)
            self.web.put(f"/orders/{order_id}")

    def invoices(self):
        return self.db.query("SELECT order_id FROM billing_invoice")


billing = gong.Stack.from_procfile(
    db=gong.Postgres(),
    broker=gong.Redis(),
    env={"DJANGO_SETTINGS_MODULE": "billing.settings", "PYTHONPATH": "."},
    client=Billing,
)
orders = gong.Workload(
    lambda context: gong.Request("order", value=context.serial),
    invariants=gong.exactly_once("order", "invoices"),
)
test = gong.Test(billing, orders)
