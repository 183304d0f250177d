"""Sell replicated seats from the workers of a WSGI server, which are clients and not members.

    export MEMBERS=127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
    ME=1 DATA=data python examples/replicated/workers.py      and likewise with ME=2 and ME=3
    gunicorn --chdir examples/replicated --workers 4 --bind 127.0.0.1:8000 workers:app
    curl -X PUT 'localhost:8000/seats/1A?name=Ann'
    curl localhost:8000/seats/1A

A worker stores nothing, so gunicorn may start and stop any number of them.
"""

import atexit
import json
import math
import os
from contextlib import ExitStack
from functools import cache
from http import HTTPStatus
from urllib.parse import parse_qsl

import gong
from seats import Seats

ADDRESSES = os.environ["MEMBERS"].split(",")


@cache
def seats():
    """Connect at the first request. With `--preload`, this module is imported before the fork."""
    connection = ExitStack()
    atexit.register(connection.close)
    return connection.enter_context(gong.connect_replicated(Seats, ADDRESSES)).object


def respond(method, path, query):
    folder, _, seat = path.rpartition("/")
    if folder != "/seats":
        return HTTPStatus.NOT_FOUND, {"detail": "expected /seats/SEAT"}
    if method == "GET":
        return HTTPStatus.OK, {"holder": seats().holder(seat)}
    if method != "PUT" or "name" not in query:
        return HTTPStatus.BAD_REQUEST, {"detail": "expected GET, or PUT with ?name=NAME"}
    if not seats().book(seat, query["name"]):
        return HTTPStatus.CONFLICT, {"detail": f"seat {seat} is taken"}
    return HTTPStatus.OK, {"holder": query["name"]}


def app(request, start_response):
    query = dict(parse_qsl(request.get("QUERY_STRING", "")))
    try:
        status, body = respond(request["REQUEST_METHOD"], request["PATH_INFO"], query)
    except gong.Rejected as error:  # the call had no effect
        status, body = HTTPStatus.SERVICE_UNAVAILABLE, {"detail": str(error)}
    except gong.Indeterminate as error:  # its outcome is unknown
        status, body = HTTPStatus.GATEWAY_TIMEOUT, {"detail": str(error)}
    start_response(f"{status.value} {status.phrase}", [("Content-Type", "application/json")])
    return [json.dumps({**body, "worker": os.getpid()}).encode()]


if __name__ == "__main__":
    members, me = dict(enumerate(ADDRESSES, start=1)), int(os.environ["ME"])
    with gong.open_replicated(Seats, members, me=me, directory=os.environ["DATA"]) as replica:
        replica.sleep(math.inf)
