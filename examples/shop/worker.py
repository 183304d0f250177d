"""The shop's worker. It charges the orders in the outbox, and has the bug of the tutorial."""

import os
import time

import httpx
import psycopg
import redis

locks = redis.from_url(os.environ["REDIS_URL"])
payments = httpx.Client(base_url=os.environ["PAYMENTS_URL"], timeout=10)


def charge(order_id):
    headers = {}
    payments.post("/charges", json={"order_id": order_id}, headers=headers).raise_for_status()


def drain_outbox(db):
    with locks.lock("outbox", timeout=30, sleep=1):  # one worker at a time
        for (order_id,) in db.execute("SELECT order_id FROM outbox LIMIT 50").fetchall():
            charge(order_id)
            db.execute("DELETE FROM outbox WHERE order_id = %s", [order_id])


def main():
    while True:
        try:
            with psycopg.connect(os.environ["DATABASE_URL"], autocommit=True) as db:
                while True:
                    drain_outbox(db)
                    time.sleep(1)
        except (httpx.HTTPError, psycopg.OperationalError, redis.RedisError) as error:
            print(f"trying again after {error!r}")
            time.sleep(1)


if __name__ == "__main__":
    main()
