"""A read-only HTTP server for the overview and the files of its runs, on the loopback address."""

import os
import re
import shutil
import stat
import sys
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from io import BytesIO
from pathlib import Path
from typing import BinaryIO, ClassVar, Final
from urllib.parse import unquote_to_bytes

from gong.harness.overview.page import render_overview
from gong.harness.overview.scan import SEARCH_FILES, is_run_or_suite
from gong.harness.report.assembly import ReportError, is_foreign_page
from gong.harness.report.excerpt import Excerpt
from gong.harness.report.lists import INDEX, REPORT
from gong.harness.search.record.contents import PAGE_FILE
lazy from gong.harness.report.run import render_run_report

HOST: Final = "127.0.0.1"
_OWN_NAMES: Final = re.compile(r"(127\.0\.0\.1|localhost|\[::1\])(:\d+)?", re.IGNORECASE)
"""Any other Host means that a foreign site has pointed its name at this address (DNS rebinding).
The port is not compared, because an SSH tunnel may change it."""
_PAGES: Final = ("/report.html", f"/{INDEX}", f"/{PAGE_FILE}")
_HTML: Final = "text/html; charset=utf-8"
_TEXT: Final = "text/plain; charset=utf-8"
_SANDBOX: Final = "sandbox allow-scripts; frame-ancestors 'none'"
"""A run may come from someone else, so its report gets no access to this server's other files."""


class OverviewServer(ThreadingHTTPServer):
    """Serves one directory. Port 0 stands for any free port."""

    def __init__(self, root: Path, port: int) -> None:
        self.root = root.resolve()
        super().__init__((HOST, port), _Handler)

    def handle_error(self, request: object, client_address: object) -> None:
        """Print a bug's traceback, but not that of a browser which closed its connection."""
        if not isinstance(sys.exception(), ConnectionError | TimeoutError):
            super().handle_error(request, client_address)  # type: ignore[arg-type]


class _Handler(BaseHTTPRequestHandler):
    timeout: ClassVar[float | None] = 30

    def do_GET(self) -> None:
        hosts = self.headers.get_all("Host") or []
        path = self.path.partition("?")[0]
        assert isinstance(self.server, OverviewServer)
        if len(hosts) != 1 or not _OWN_NAMES.fullmatch(hosts[0]):
            self.send_error(HTTPStatus.FORBIDDEN, explain=f"Open this page at {HOST} or localhost")
        elif path in ("/", f"/{INDEX}"):
            self._send(BytesIO(render_overview(self.server.root)), _HTML, "frame-ancestors 'none'")
        elif run := _unfinished_run(self.server.root, path):
            self._send_report(run)
        elif (file := _open_inside(self.server.root, path)) is None:
            self.send_error(HTTPStatus.NOT_FOUND)
        else:
            with file:
                self._send(file, _HTML if path.endswith(_PAGES) else _TEXT, _SANDBOX)

    do_HEAD = do_GET  # noqa: N815 - the base class looks for this name

    def _send_report(self, run: Path) -> None:
        try:
            page = render_run_report(run, Excerpt())
        except ReportError as error:
            self.send_error(HTTPStatus.NOT_FOUND, explain=f"The run has no report: {error}")
        else:
            self._send(BytesIO(page.encode(errors="backslashreplace")), _HTML, _SANDBOX)

    def _send(self, content: BinaryIO, kind: str, policy: str) -> None:
        """Send a response without a length, which ends with the connection: a log may still grow."""
        self.send_response(HTTPStatus.OK)
        self.send_header("Content-Type", kind)
        self.send_header("Content-Security-Policy", policy)
        self.send_header("X-Content-Type-Options", "nosniff")
        self.send_header("Cross-Origin-Resource-Policy", "same-origin")
        self.send_header("Cache-Control", "no-store")
        self.end_headers()
        if self.command == "GET":
            shutil.copyfileobj(content, self.wfile)

    def log_message(self, format: str, *args: object) -> None:  # noqa: A002 - the base class's name
        """Do not log requests."""


def _unfinished_run(root: Path, url_path: str) -> Path | None:
    """Return the run without a result whose report this is, unless it has links out of `root`."""
    try:
        path = root / os.fsdecode(unquote_to_bytes(url_path)).lstrip("/")
        run = path.parent.resolve(strict=True)
        if path.name != REPORT or not run.is_relative_to(root):
            return None
        if not (run / "run.json").is_file() or (run / "result.json").exists():
            return None
        quoted = (*run.glob("*"), *run.glob("logs/*"), *run.glob("virtual-time/*"))
        files = (each for each in quoted if each != run / "data")
        return run if all(each.resolve().is_relative_to(root) for each in files) else None
    except OSError, ValueError:  # missing, or a NUL in the name
        return None


def _open_inside(root: Path, url_path: str) -> BinaryIO | None:
    """Open a regular file of a run, a search or a suite. Return None for anything else."""
    try:
        path = (root / os.fsdecode(unquote_to_bytes(url_path)).lstrip("/")).resolve(strict=True)
        if not path.is_relative_to(root) or not stat.S_ISREG(path.stat().st_mode):
            return None
        page = path.with_name(PAGE_FILE)  # the directory of a record may also have the user's files
        if path.name in SEARCH_FILES and page.is_file() and not is_foreign_page(page):
            return path.open("rb")
        owner = path.parent.parent if path.parent.name == "logs" else path.parent
        if not owner.is_relative_to(root) or not is_run_or_suite(owner):
            return None
        return path.open("rb")
    except OSError, ValueError, RuntimeError:  # missing, a NUL in the name, or a loop of links
        return None
