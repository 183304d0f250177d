"""Hands for a page: pointer, wheel and keys, through Chromium's debugging pipe.

The pipe is file descriptors 3 and 4 of the browser; messages are JSON, each ended by a zero byte.
"""

import json
import os
import select
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from tests.browser.chromium import FLAGS, TIMEOUT_S, Document, find_chromium, read

_KEY_CODES = {"Tab": 9, "Enter": 13}


class Hands:
    """A browser that shows one page at a time."""

    def __init__(self, to_browser: int, from_browser: int) -> None:
        self._to = to_browser
        self._from = from_browser
        self._received = b""
        self._count = 0
        self._session: str | None = None
        self._tab: str | None = None
        self._has_loaded = False

    def call(self, method: str, **params: Any) -> dict[str, Any]:  # noqa: ANN401
        """Ask the browser; events on the way are dropped."""
        self._count += 1
        message: dict[str, Any] = {"id": self._count, "method": method, "params": params}
        if self._session:
            message["sessionId"] = self._session
        os.write(self._to, json.dumps(message).encode() + b"\0")
        while True:
            answer = self._next_message()
            if answer.get("id") == self._count:
                assert "error" not in answer, answer
                result: dict[str, Any] = answer["result"]
                return result

    def _receive(self) -> bytes:
        while b"\0" not in self._received:
            ready, _, _ = select.select([self._from], [], [], TIMEOUT_S)
            assert ready, f"the browser said nothing for {TIMEOUT_S} s"
            chunk = os.read(self._from, 1 << 16)
            assert chunk, "the browser has gone"
            self._received += chunk
        message, _, self._received = self._received.partition(b"\0")
        return message

    def open(self, page: Path | str, fragment: str = "") -> Hands:
        """Show a file or a URL in a new tab, in place of the last one, and wait until it is drawn."""
        self._session, last = None, self._tab
        self._tab = self.call("Target.createTarget", url="about:blank")["targetId"]
        if last:
            self.call("Target.closeTarget", targetId=last)
        attached = self.call("Target.attachToTarget", targetId=self._tab, flatten=True)
        self._session = attached["sessionId"]
        self.call("Performance.enable", timeDomain="threadTicks")
        self.call("Page.enable")
        self.call("Runtime.enable")
        self.load(
            "Page.navigate", url=(page if isinstance(page, str) else page.as_uri()) + fragment
        )
        return self

    def load(self, method: str, **params: Any) -> None:  # noqa: ANN401
        """Ask for something that loads a page, and wait for that."""
        self._has_loaded = False
        self.call(method, **params)
        while not self._has_loaded:
            self._next_message()
        self.look("null")

    def follow(self, selector: str) -> None:
        """Click a link to another page."""
        click = f"document.querySelector({json.dumps(selector)}).click()"
        self.load("Runtime.evaluate", expression=click)

    def _next_message(self) -> dict[str, Any]:
        """An error in a script of the page fails the test."""
        message: dict[str, Any] = json.loads(self._receive())
        if message.get("sessionId") == self._session:
            assert message.get("method") != "Runtime.exceptionThrown", message["params"][
                "exceptionDetails"
            ]["exception"]
            self._has_loaded |= message.get("method") == "Page.loadEventFired"
        return message

    def worked_ms(self) -> float:
        """Processor time of the page's thread so far: a busy machine takes longer for it, and not more."""
        metrics = self.call("Performance.getMetrics")["metrics"]
        (seconds,) = (each["value"] for each in metrics if each["name"] == "TaskDuration")
        return float(seconds) * 1000

    def document(self) -> Document:
        """What the page shows now."""
        return read(self.look("document.documentElement.outerHTML"))

    def look(self, expression: str) -> Any:  # noqa: ANN401
        """The value of an expression in the page, after the next frame."""
        drawn = "new Promise(r => requestAnimationFrame(() => setTimeout(r)))"
        code = f"{drawn}.then(() => ({expression}))"
        answer = self.call(
            "Runtime.evaluate", expression=code, awaitPromise=True, returnByValue=True
        )
        assert "exceptionDetails" not in answer, answer
        return answer["result"].get("value")

    def resize(self, width: int, height: int) -> None:
        """Give the page a screen of this size, as on a phone."""
        size = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": True}
        self.call("Emulation.setDeviceMetricsOverride", **size)
        self.look("null")  # the page redraws in the next frame

    def place(self, identity: str) -> tuple[float, float, float]:
        """Left, top and width of an element, scrolled into view."""
        box = f"document.getElementById('{identity}')"
        self.look(f"{box}.scrollIntoView({{block: 'center'}})")
        left, top, width = self.look(
            f"(b => [b.left, b.top, b.width])({box}.getBoundingClientRect())"
        )
        return left, top, width

    def mouse(self, kind: str, x: float, y: float, **params: Any) -> None:  # noqa: ANN401
        """One event: mousePressed, mouseMoved, mouseReleased, mouseWheel."""
        button = {} if kind in {"mouseMoved", "mouseWheel"} else {"button": "left", "clickCount": 1}
        self.call("Input.dispatchMouseEvent", type=kind, x=x, y=y, **button, **params)

    def click(self, x: float, y: float) -> None:
        """Press and release."""
        self.mouse("mouseMoved", x, y)
        self.mouse("mousePressed", x, y)
        self.mouse("mouseReleased", x, y)

    def press(self, key: str) -> None:
        """One key; a single character is typed."""
        typed = {"text": key} if len(key) == 1 else {"text": "\r"} if key == "Enter" else {}
        code = {"windowsVirtualKeyCode": _KEY_CODES[key]} if key in _KEY_CODES else {}
        self.call("Input.dispatchKeyEvent", type="keyDown", key=key, **typed, **code)
        self.call("Input.dispatchKeyEvent", type="keyUp", key=key)

    def type_into(self, identity: str, words: str) -> None:
        """Replace the text of a box, key by key."""
        self.look(f"(box => (box.focus(), box.select()))(document.getElementById('{identity}'))")
        for character in words:
            self.press(character)

    def texts(self, selector: str) -> list[str]:
        """The text of each visible element that matches."""
        found = f"[...document.querySelectorAll({json.dumps(selector)})]"
        texts: list[str] = self.look(
            f"{found}.filter(e => e.checkVisibility()).map(e => e.innerText)"
        )
        return texts


@contextmanager
def open_hands(profile: Path) -> Iterator[Hands]:
    """A browser; it is stopped, and waited for, at the end."""
    browser = find_chromium()
    assert browser is not None
    browser_reads, we_write = os.pipe()
    we_read, browser_writes = os.pipe()
    # The shell puts the pipe where the browser expects it, whatever numbers the ends have here.
    script = f'exec 3<&{browser_reads} 4>&{browser_writes}; exec "$0" "$@"'
    running = subprocess.Popen(
        ["/bin/bash", "-c", script, browser, *FLAGS, "--remote-debugging-pipe",
         f"--user-data-dir={profile}", "about:blank"],
        pass_fds=(browser_reads, browser_writes),
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )  # fmt: skip
    os.close(browser_reads)
    os.close(browser_writes)
    try:
        yield Hands(we_write, we_read)
    finally:
        os.close(we_write)  # the browser ends with its pipe
        os.close(we_read)
        try:
            running.wait(TIMEOUT_S / 6)
        except subprocess.TimeoutExpired:
            running.kill()
            running.wait()
