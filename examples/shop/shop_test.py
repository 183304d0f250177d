"""Every order that the shop accepts is charged exactly once."""

import gong


class Shop(gong.StackClient):
    def order(self, order_id):
        self.api.post("/orders", json={"order_id": order_id})

    def charges(self):
        return self.payments.get("/charges").json()


shop = gong.Stack(
    db=gong.Postgres(),
    redis=gong.Redis(),
    api=gong.Service(
        "uvicorn api:app --host {host} --port {port}", env={"DATABASE_URL": "{db.url}"}
    ),
    payments=gong.Service(
        "uvicorn payments:app --host {host} --port {port}", env={"LEDGER": "{data}/ledger.db"}
    ),
    worker=gong.Service(
        "python worker.py",
        count=2,
        env={
            "DATABASE_URL": "{db.url}",
            "REDIS_URL": "{redis.url}",
            "PAYMENTS_URL": "{payments.url}",
        },
    ),
    migrate="psql {db.url} --file schema.sql",
    client=Shop,
)
orders = gong.Workload(
    lambda context: gong.Request("order", value=context.serial),
    invariants=gong.exactly_once("order", "charges"),
)
test = gong.Test(shop, orders)
