"""An encoding that does not fit into memory raises MemoryError, wherever the limit is."""

import subprocess
import sys

import cbor2
import pytest

from gong.node.replicated.serializing import digest, dumps
from gong.node.state_machine.digest import hashed

PROGRAM = """
import resource
from gong.node.replicated.serializing import dumps

_, hard = resource.getrlimit(resource.RLIMIT_DATA)
for column in ([bytes(500_000)] * 20, [bytes(10**7)], ["é" * 5 * 10**6], ["a" * 1000] * 10**4):
    outcomes = set()
    for room in (*range(4, 40, 3), 200):
        [used] = [line.split()[1] for line in open("/proc/self/status") if "VmData" in line]
        resource.setrlimit(resource.RLIMIT_DATA, (int(used) * 1024 + room * 10**6, hard))
        try:
            outcomes.add(len(dumps([column])) > 10**7)
        except MemoryError:
            outcomes.add("no memory")
    assert outcomes == {True, "no memory"}, outcomes
"""


@pytest.mark.parametrize("column", [[1, "a"], ["é" * 5000] * 3, list(range(3000)), [bytes(10**5)]])
def test_short_and_long_encodings_and_their_digests_are_those_of_cbor2(column):
    data = cbor2.dumps(["name", column])
    assert dumps(["name", column]) == data
    assert digest(["name", column]) == (hashed(data), len(data))


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux has this limit on all allocations")
def test_a_lack_of_memory_does_not_abort_the_process():
    # Without the variable, malloc keeps freed blocks, which would add to the room.
    variables = {"MALLOC_MMAP_THRESHOLD_": "65536"}
    subprocess.run([sys.executable, "-c", PROGRAM], env=variables, check=True, timeout=60)
