"""The client's entry point reports that the system is ready, and keeps its container running."""

import signal

from antithesis.lifecycle import setup_complete

setup_complete(None)
signal.pause()
