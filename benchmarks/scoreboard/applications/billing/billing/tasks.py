"""The Celery application and its task."""

from celery import Celery
from django.db import DatabaseError, InterfaceError

app = Celery("billing")
app.config_from_object("django.conf:settings", namespace="CELERY")


@app.task(autoretry_for=(DatabaseError, InterfaceError), max_retries=None, default_retry_delay=2)
def write_invoice(order_id):
    from billing.models import Invoice, Outbox  # noqa: PLC0415 - Celery sets Django up later

    Invoice.objects.get_or_create(order_id=order_id)
    Outbox.objects.filter(order_id=order_id).delete()
