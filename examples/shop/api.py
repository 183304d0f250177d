"""The shop's API. It stores an order, and notes in the outbox that the order must be charged."""

import os

from fastapi import Body, FastAPI
from psycopg_pool import ConnectionPool

app = FastAPI()
pool = ConnectionPool(os.environ["DATABASE_URL"], min_size=2, open=True)


@app.post("/orders", status_code=202)
def create_order(order_id: int = Body(embed=True)):
    with pool.connection() as db:  # one transaction
        db.execute("INSERT INTO orders VALUES (%s)", [order_id])
        db.execute("INSERT INTO outbox VALUES (%s)", [order_id])
