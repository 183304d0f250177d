"""Sell replicated seats from a FastAPI application. Start it three times, with ME=1, 2 and 3.

    export MEMBERS=127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
    ME=1 DATA=data uvicorn --app-dir examples/replicated web:app --port 8001
    curl -X PUT 'localhost:8001/seats/1A?name=Ann'
    curl localhost:8002/seats/1A

Each process is one member, so do not use uvicorn's `--workers`. For that, see workers.py.
"""

import os
import signal
from contextlib import asynccontextmanager

from fastapi import FastAPI, HTTPException, Request
from fastapi.responses import JSONResponse

import gong
from gong.node.errors import NodeError
from seats import Seats


@asynccontextmanager
async def lifespan(_app):
    members = dict(enumerate(os.environ["MEMBERS"].split(","), start=1))
    me, directory = int(os.environ["ME"]), os.environ["DATA"]
    try:
        async with gong.open_replicated(Seats, members, me=me, directory=directory) as replica:
            yield {"seats": replica.object}
    except NodeError:
        signal.raise_signal(signal.SIGTERM)  # uvicorn would log the error, but keep running
        raise


app = FastAPI(lifespan=lifespan)


@app.put("/seats/{seat}")
async def book(seat: str, name: str, request: Request):
    if not await request.state.seats.book(seat, name):
        raise HTTPException(409, f"seat {seat} is taken")
    return {"holder": name}


@app.get("/seats/{seat}")
async def holder(seat: str, request: Request):
    return {"holder": await request.state.seats.holder(seat)}


@app.exception_handler(gong.ClientError)
async def unavailable(_request, error):
    """Respond with 503 if the call had no effect, and with 504 if its outcome is unknown."""
    return JSONResponse({"detail": str(error)}, 503 if isinstance(error, gong.Rejected) else 504)
