"""The program of the process that performs a run under the supervisor."""

from gong.harness.loading.from_options import load_system
from gong.harness.run.supervised.child import perform


def main() -> None:
    """Load the system of the run, and perform the run."""
    perform(load_system)
