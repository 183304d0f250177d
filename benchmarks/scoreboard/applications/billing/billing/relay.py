"""Publish a task for each entry of the outbox, and again every 30 s until a worker removes it.

Late acknowledgements alone would not do. Celery takes a message from Redis before it notes the
message as unacknowledged, so a worker that fails between the two steps loses it.
"""

import time
from datetime import timedelta

import django
from django.conf import settings
from django.utils import timezone

from billing.tasks import write_invoice


def main():
    django.setup()
    from billing.models import Outbox  # noqa: PLC0415 - this needs the set-up

    while True:  # an error ends the process, and the process manager restarts it
        for entry in Outbox.objects.filter(due__lte=timezone.now()):
            write_invoice.delay(entry.order_id)
            published = Outbox.objects.filter(id=entry.id)
            if settings.BUG == "early-ack":
                published.delete()
            else:
                published.update(due=timezone.now() + timedelta(seconds=30))
        time.sleep(1)


if __name__ == "__main__":
    main()
