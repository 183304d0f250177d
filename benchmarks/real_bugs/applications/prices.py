"""A service that keeps prices in Redis, and reads them through the client-side cache of redis-py."""

import os
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import redis
from redis.cache import CacheConfig

cached = redis.from_url(os.environ["REDIS_URL"], protocol=3, cache_config=CacheConfig())
uncached = redis.from_url(os.environ["REDIS_URL"])


class Prices(BaseHTTPRequestHandler):
    def do_GET(self):
        self.respond(lambda: cached.get(self.path) or b"")

    def do_PUT(self):
        price = self.rfile.read(int(self.headers["Content-Length"]))
        self.respond(lambda: uncached.set(self.path, price) and b"")

    def respond(self, work):
        try:
            status, body = 200, work()
        except redis.RedisError as error:
            status, body = 503, str(error).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


ThreadingHTTPServer((sys.argv[1], int(sys.argv[2])), Prices).serve_forever()
