"""A store over HTTP that responds to each write with an error once it has been restarted."""

import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

host, port, directory, status = sys.argv[1:]
started = Path(directory, "started")
is_restarted = started.exists()
started.touch()


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        file = Path(directory + self.path)
        self.respond(200, file.read_bytes() if file.is_file() else b"null")

    def do_PUT(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if not is_restarted:
            Path(directory, "new").write_bytes(body)
            Path(directory, "new").replace(directory + self.path)
        self.respond(int(status) if is_restarted else 200, b"null")

    def respond(self, code, body):
        self.send_response_only(code)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


HTTPServer((host, int(port)), Handler).serve_forever()
