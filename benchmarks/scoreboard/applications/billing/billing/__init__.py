"""A Django application that writes an invoice for each order in a Celery task."""
