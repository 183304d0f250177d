"""Orders, their invoices, and the outbox of invoices that remain to be written."""

from django.db import models
from django.utils import timezone


class Order(models.Model):
    id = models.BigIntegerField(primary_key=True)


class Invoice(models.Model):
    order = models.OneToOneField(Order, models.CASCADE)


class Outbox(models.Model):
    order = models.OneToOneField(Order, models.CASCADE)
    due = models.DateTimeField(default=timezone.now)
