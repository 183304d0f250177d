"""Do by hand what the command does with the test."""

import os
import time

import pytest
from definition import test as declared


@pytest.mark.gong_virtual_time
def test_store(system):
    adapter = declared.system() if isinstance(declared.system, type) else declared.system
    store = system(adapter, network="proxies", disks=bool(os.environ["HAS_DISKS"]))
    with store.load(declared.workload, clients=3, rate=float(os.environ["RATE"]), keys=3):
        time.sleep(3)
        for fault in declared.faults:
            with store.inject(fault):
                time.sleep(1.5)
            time.sleep(1.5)
