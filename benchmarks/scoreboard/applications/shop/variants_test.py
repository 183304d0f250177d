"""The test of examples/shop, with the workers of this directory."""

import sys
from pathlib import Path

import gong

EXAMPLE = Path(__file__).parents[4] / "examples" / "shop"
sys.path.append(str(EXAMPLE))

from shop_test import Shop, orders  # noqa: E402 - it needs the path

ADDRESS = "--host {host} --port {port}"
shop = gong.Stack(
    db=gong.Postgres(),
    redis=gong.Redis(),
    api=gong.Service(f"uvicorn api:app {ADDRESS}", env={"DATABASE_URL": "{db.url}"}),
    payments=gong.Service(f"uvicorn payments:app {ADDRESS}", env={"LEDGER": "{data}/ledger.db"}),
    worker=gong.Service(
        ["python", str(Path(__file__).with_name("workers.py"))],
        count=2,
        env={
            "DATABASE_URL": "{db.url}",
            "REDIS_URL": "{redis.url}",
            "PAYMENTS_URL": "{payments.url}",
            "PYTHONPATH": ".",
        },
    ),
    migrate="psql {db.url} --file schema.sql",
    directory=EXAMPLE,
    client=Shop,
)
test = gong.Test(shop, orders)
