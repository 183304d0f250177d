"""The API. A client may repeat its request."""

from django.conf import settings
from django.db import transaction
from django.http import HttpResponse
from django.urls import path
from django.views.decorators.http import require_http_methods

from billing.models import Order, Outbox
from billing.tasks import write_invoice


@require_http_methods(["PUT"])
@transaction.atomic
def put_order(_request, order_id):
    order, is_new = Order.objects.get_or_create(id=order_id)
    if is_new and settings.BUG == "no-outbox":
        write_invoice.delay_on_commit(order_id)
    elif is_new:
        Outbox.objects.create(order=order)
    return HttpResponse(status=202)


urlpatterns = [path("orders/<int:order_id>", put_order)]
