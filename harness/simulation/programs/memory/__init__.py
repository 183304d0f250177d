"""Give each incarnation of a host its own module-level state.

Real hosts share no memory, and a crash destroys the state of a process. Simulated hosts all run in
one process, so the contents of the program's modules are swapped whenever another host runs:

    changed by                             visible to
    an incarnation of a host               that incarnation, and the outside
    the outside (`main`, or the test)      all incarnations, and the outside

A new incarnation sees the modules as they were after import, plus any changes from the outside.
Objects keep their identity and only their contents change. A class is therefore the same class
everywhere, and exceptions, pickles and sentinels pass between hosts as within one process.

    memory.py           swaps the state; start reading here
    holders.py          reads and restores mutable objects
    reach.py            finds those objects, starting from a host's program
    renewal.py          replaces objects that cannot be restored
    loops.py            detects loops that a swap would disturb
    leftovers.py        carries state from one run to the next
    shared_objects.py   tracks objects whose methods run as several incarnations
    hints.py            builds the messages for the user
    mentions.py         finds the names that a program reads
"""

from gong.harness.simulation.programs.memory.memory import Memory as Memory
