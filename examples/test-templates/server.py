"""A store of notes with a planted bug: it acknowledges a note while that is still in a buffer."""

import os
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

NOTES = Path("/data/notes")


class Handler(BaseHTTPRequestHandler):
    """POST adds a note, and GET returns all of them."""

    def do_POST(self) -> None:
        """Add a note."""
        file.write(self.rfile.read(int(self.headers["Content-Length"])) + b"\n")
        if os.environ.get("WRITE_THROUGH"):
            file.flush()
        self.respond(b"")

    def do_GET(self) -> None:
        """Return one note on each line."""
        file.flush()
        self.respond(NOTES.read_bytes())

    def respond(self, body: bytes) -> None:
        """Send a successful response."""
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


server = HTTPServer(("", 8000), Handler)
with NOTES.open("ab") as file:
    server.serve_forever()
