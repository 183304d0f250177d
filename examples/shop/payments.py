"""A stand-in for a payment provider. Like a real one, it accepts an idempotency key."""

import os
import sqlite3

from fastapi import Body, FastAPI, Header

app = FastAPI()
db = sqlite3.connect(os.environ["LEDGER"], isolation_level=None)
db.execute("PRAGMA journal_mode = wal")
db.execute("CREATE TABLE IF NOT EXISTS charges (order_id, idempotency_key UNIQUE)")


@app.post("/charges")
async def charge(order_id: int = Body(embed=True), idempotency_key: str | None = Header(None)):
    db.execute("INSERT OR IGNORE INTO charges VALUES (?, ?)", [order_id, idempotency_key])


@app.get("/charges")
async def list_charges():
    return [order_id for (order_id,) in db.execute("SELECT order_id FROM charges")]
