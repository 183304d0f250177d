"""A service that keeps prices in Redis with asyncio, and gives up on a request after a second."""

import asyncio  # noqa: TID251 - the bug is in the client for asyncio
import os
import sys

from aiohttp import web
from redis.asyncio import Redis

redis = Redis.from_url(os.environ["REDIS_URL"])


async def price(request):
    async with asyncio.timeout(1):
        if request.method == "PUT":
            await redis.set(request.path, await request.read())
            return web.Response()
        return web.Response(body=await redis.get(request.path))


app = web.Application()
app.router.add_route("*", "/prices/{product}", price)
web.run_app(app, host=sys.argv[1], port=int(sys.argv[2]), access_log=None)
