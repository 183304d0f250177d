"""Skips a test on a machine that cannot mount gong's disks."""

from gong.harness.cluster.disk.mount import why_not
from tests.support.needed import is_missing


def need_disks():
    if problem := why_not():
        is_missing(problem)
