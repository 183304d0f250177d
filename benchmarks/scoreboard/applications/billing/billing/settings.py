"""The settings of Django and Celery."""

import os

import dj_database_url

BUG = os.environ.get("BUG")

SECRET_KEY = "only for tests"  # noqa: S105
ALLOWED_HOSTS = ["*"]
INSTALLED_APPS = ["billing"]
ROOT_URLCONF = "billing.urls"
DATABASES = {"default": dj_database_url.config(conn_max_age=600)}
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"

CELERY_BROKER_URL = os.environ["REDIS_URL"]
CELERY_BROKER_CONNECTION_MAX_RETRIES = None
CELERY_BROKER_TRANSPORT_OPTIONS = {"visibility_timeout": 30}
CELERY_TASK_ACKS_LATE = BUG != "early-ack"
