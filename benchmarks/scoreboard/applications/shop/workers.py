"""The worker of examples/shop with the tutorial's fix, or with another bug if BUG names one."""

import os

import worker
from worker import payments


def charge_with_key(order_id):
    headers = {"Idempotency-Key": f"order-{order_id}"}
    payments.post("/charges", json={"order_id": order_id}, headers=headers).raise_for_status()


def charge_unless_charged(order_id):
    # This survives a retry, but relies on the lock to keep other workers out.
    if order_id not in payments.get("/charges").raise_for_status().json():
        payments.post("/charges", json={"order_id": order_id}).raise_for_status()


CHARGES = {"none": charge_with_key, "expired-lock": charge_unless_charged}
worker.charge = CHARGES[os.environ.get("BUG", "none")]
worker.main()
