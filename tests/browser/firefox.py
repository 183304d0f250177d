"""Open pages in Firefox through Marionette, its protocol for tests.

Firefox listens on a free loopback port. A message is its length, a colon and a JSON list.
"""

import json
import os
import shutil
import socket
import subprocess
import time
from contextlib import contextmanager, suppress

from tests.browser.chromium import TIMEOUT_S

_SWITCHED_OFF = (
    "app.normandy.enabled",
    "app.update.enabled",
    "browser.newtabpage.enabled",
    "browser.region.update.enabled",
    "browser.safebrowsing.downloads.enabled",
    "browser.safebrowsing.malware.enabled",
    "browser.safebrowsing.phishing.enabled",
    "browser.search.update",
    "datareporting.healthreport.uploadEnabled",
    "datareporting.policy.dataSubmissionEnabled",
    "datareporting.usage.uploadEnabled",
    "dom.push.connection.enabled",
    "extensions.getAddons.cache.enabled",
    "extensions.systemAddon.update.enabled",
    "extensions.update.enabled",
    "media.gmp-manager.updateEnabled",
    "network.captive-portal-service.enabled",
    "network.connectivity-service.enabled",
    "toolkit.telemetry.enabled",
    "toolkit.telemetry.unified",
)
_PREFERENCES = {
    **dict.fromkeys(_SWITCHED_OFF, False),
    "marionette.port": 0,
    # Without names and without a proxy, no other background service reaches its server either.
    "network.dns.disabled": True,
    "network.proxy.type": 0,
    "network.trr.mode": 5,
}


def find_firefox():
    return shutil.which("firefox-esr")


class Firefox:
    """A browser that shows one page at a time."""

    def __init__(self, stream):
        self._stream = stream
        self._receive()  # its greeting
        self.call("WebDriver:NewSession", capabilities={})

    def _receive(self):
        length = b""
        while (byte := self._stream.read(1)) != b":":
            assert byte, "the browser has gone"
            length += byte
        return json.loads(self._stream.read(int(length)))

    def call(self, command, **parameters):
        message = json.dumps([0, 0, command, parameters]).encode()
        self._stream.write(b"%d:%s" % (len(message), message))
        self._stream.flush()
        _, _, error, result = self._receive()
        assert error is None, error
        return result

    def open(self, page, fragment=""):
        """Show a page, and wait until it has loaded."""
        self.call("WebDriver:Navigate", url=page.as_uri() + fragment)
        return self

    def look(self, expression):
        """Return the value of an expression in the page."""
        return self.call("WebDriver:ExecuteScript", script=f"return {expression}", args=[])["value"]


def _port_of(running, profile):
    file, deadline = profile / "MarionetteActivePort", time.monotonic() + TIMEOUT_S
    while not (file.exists() and file.read_text()):
        assert running.poll() is None, "the browser has gone"
        assert time.monotonic() < deadline, f"the browser did not listen within {TIMEOUT_S} s"
        time.sleep(0.05)
    return int(file.read_text())


@contextmanager
def open_firefox(profile):
    """Start a browser with an empty directory as its profile and home, and stop it at the end."""
    lines = (f'user_pref("{name}", {json.dumps(value)});\n' for name, value in _PREFERENCES.items())
    (profile / "user.js").write_text("".join(lines))
    with subprocess.Popen(
        [find_firefox(), "--headless", "--marionette", "--no-remote", "--profile", profile],
        env={**os.environ, "HOME": str(profile), "MOZ_CRASHREPORTER_DISABLE": "1"},
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    ) as running:
        try:
            address = "127.0.0.1", _port_of(running, profile)
            with (
                socket.create_connection(address, TIMEOUT_S) as link,
                link.makefile("rwb") as stream,
            ):
                firefox = Firefox(stream)
                yield firefox
                firefox.call("Marionette:Quit")
            with suppress(subprocess.TimeoutExpired):
                running.wait(TIMEOUT_S / 6)
        finally:
            running.kill()
