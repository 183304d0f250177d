"""The table of recipes of each kind of system.

A recipe gets CPU time in proportion to its weight. `tests/golden/testdata/searches` shows the first
runs that follow from these tables.
"""

from typing import Final

from gong.harness.faults.selection import ALL
from gong.harness.planning.draft import draw_mix, draw_settings, draw_size, draw_workload, fit_size
from gong.harness.planning.recipe import Repertoire, Weights
from gong.harness.planning.recipes import (
    calendar,
    catching_up,
    clients,
    connections,
    crashes,
    opening,
    quorums,
    races,
    stacks,
    staggered,
    storage_drills,
    swarms,
)

# fmt: off
_OF_REPLICATION_AND_STORAGE: Final = {
    #                                      leader  leaderless  single node  transactions
    swarms.NAMED_FAULTS:             Weights(  15,         15,          15,           15),
    opening.KILLS_AND_PARTITIONS:    Weights(   0,          0,           0,            0),
    opening.UNTRIED_FAULTS:          Weights(  40,         20,          15,            8),
    swarms.ELECTIONS:                Weights(  16,          8,           1,            4),
    swarms.PROGRESS:                 Weights(  12,          8,           0,            3),
    quorums.THIN_QUORUMS:            Weights(  10,          4,           1,            3),
    catching_up.CATCHING_UP:         Weights(  14,          4,           1,            1),
    storage_drills.SOLE_WITNESS:     Weights(  10,         21,          30,            8),
    swarms.MIXED_FAULTS:             Weights(   7,          8,           4,            2),
    swarms.DISK_FAULTS:              Weights(   6,          8,           4,            2),
    staggered.STAGGERED_OUTAGES:     Weights(   6,          6,           0,            2),
    storage_drills.HOUSEKEEPING:     Weights(   3,          5,          10,            3),
}
_OF_ADAPTERS: Final = {
    #                                      leader  leaderless  single node  transactions
    opening.RACING_WRITES:           Weights(   0,          0,           0,            0),
    crashes.KILLS_DURING_STALLS:     Weights(   8,          8,           4,            2),
    crashes.KILLS_AFTER_MAINTENANCE: Weights(   8,          8,           4,            2),
    races.LOCK_RACES:                Weights(   7,          7,          10,           23),
    races.CONTENTION:                Weights(   6,          6,           8,           32),
    races.STARVATION:                Weights(   3,          3,           5,            2),
    crashes.LONG_OUTAGE:             Weights(   3,          3,           0,            2),
    storage_drills.BULK_DATA:        Weights(   3,          3,          12,            2),
    clients.SLOW_CLIENTS:            Weights(   2,          2,           3,           14),
    clients.PAUSED_CLIENTS:          Weights(   2,          2,           3,            9),
    calendar.DAILY_MAINTENANCE:      Weights(   2,          2,           3,            0),
}
_OF_STACKS: Final = {
    stacks.ALL_FAULTS:                 24,
    stacks.NAMED_FAULTS:               24,
    stacks.REPEATED_OUTAGE:            22,
    calendar.PERIODIC_JOBS:            13,
    stacks.LONG_OUTAGE:                12,
    stacks.LOCK_RACES_IN_STACK:        12,
    connections.CUT_RESPONSES:          5,
    connections.HALF_OPEN_CONNECTIONS:  4,
    connections.DEPLOYS:                4,
    connections.NO_FAULTS:              4,
}
# fmt: on
_WITH_LEADER: Final = (opening.UNTRIED_FAULTS, swarms.ELECTIONS, quorums.THIN_QUORUMS)

FOR_PROTOCOLS: Final = Repertoire(
    steps=(draw_size, draw_mix, fit_size),
    table=_OF_REPLICATION_AND_STORAGE,
    opening=(opening.KILLS_AND_PARTITIONS,),
    opening_with_leader=_WITH_LEADER,
)
"""For systems that bring their own load and declare nothing: gong's store and Maelstrom nodes."""

FOR_DATABASES: Final = Repertoire(
    steps=(draw_size, draw_mix, draw_workload, draw_settings, fit_size),
    table=_OF_REPLICATION_AND_STORAGE | _OF_ADAPTERS,
    opening=(opening.KILLS_AND_PARTITIONS, opening.RACING_WRITES),
    opening_with_leader=_WITH_LEADER,
)

FOR_STACKS: Final = Repertoire(
    steps=(stacks.draw_stack_load,),
    table={recipe: Weights(each, each, each, each) for recipe, each in _OF_STACKS.items()},
    # One run with all faults reaches only some of the calls.
    opening=(stacks.ALL_FAULTS, stacks.REPEATED_OUTAGE, calendar.PERIODIC_JOBS, stacks.ALL_FAULTS),
    mix=ALL,
)
