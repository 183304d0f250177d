"""Every deposit is credited exactly once, and so is every voucher that is redeemed."""

import gong


class Wallet(gong.StackClient):
    def deposit(self, deposit_id):
        self.api.post("/deposits", json={"id": deposit_id})

    def redeem(self, code):
        self.api.post(f"/vouchers/{code}/redeem")

    def credits(self):
        return self.db.query("SELECT deposit_id FROM credits")

    def redemptions(self):
        return self.db.query("SELECT code FROM redemptions")


def next_request(context):
    if context.serial % 2:
        return gong.Request("deposit", value=context.serial)
    return gong.Request("redeem", value=context.serial // 6)  # three attempts for each voucher


wallet = gong.Stack(
    db=gong.Postgres(),
    queue=gong.Redis(),
    api=gong.Service("node api.js", env={"HOST": "{host}", "PORT": "{port}"}),
    worker=gong.Service("node worker.js", count=2),
    migrate="psql {db.url} --file schema.sql",
    env={"DATABASE_URL": "{db.url}", "REDIS_URL": "{queue.url}"},
    client=Wallet,
)
invariants = [gong.exactly_once("deposit", "credits"), gong.exactly_once("redeem", "redemptions")]
test = gong.Test(wallet, gong.Workload(next_request, invariants=invariants))
