"""An arq worker that writes a report every minute. `unique` promises that only one worker does so."""

import asyncio  # noqa: TID251 - arq runs on it
import os
from datetime import UTC, datetime
from typing import Any

from arq import cron
from arq.connections import RedisSettings

asyncio.set_event_loop(asyncio.new_event_loop())  # arq 0.19 expects one to exist


async def report(context: dict[str, Any]) -> None:
    """Record the ID of the job, which arq derives from its minute, and the time."""
    await context["redis"].rpush("reports", f"{context['job_id']} {datetime.now(UTC).timestamp()}")


class WorkerSettings:
    """The settings that the command `arq` reads."""

    redis_settings = RedisSettings.from_dsn(os.environ["REDIS_URL"])
    cron_jobs = (cron(report, second=0, unique=True),)
