"""The recipes that each kind of system gets."""

from typing import Final

from gong.harness.faults.selection import ALL
from gong.harness.planning.draft import draw_mix, draw_settings, draw_size, draw_workload, fit_size
from gong.harness.planning.recipe import Repertoire
from gong.harness.planning.recipes import (
    calendar,
    clients,
    connections,
    crashes,
    opening,
    quorums,
    races,
    sequences,
    stacks,
    storage_drills,
    swarms,
)

FOR_PROTOCOLS: Final = Repertoire(
    steps=(draw_size, draw_mix, fit_size),
    opening=(opening.Basics(),),
    recipes=(
        opening.Basics(),
        quorums.ThinQuorums(),
        swarms.Elections(),
        swarms.Storage(),
        storage_drills.SoleWitnesses(),
        storage_drills.RareHousekeeping(),
        swarms.Others(),
        swarms.Progress(),
        sequences.StaggeredOutages(),
    ),
)
"""For systems that bring their own load and declare nothing: gong's store and Maelstrom nodes."""

FOR_DATABASES: Final = Repertoire(
    steps=(draw_size, draw_mix, draw_workload, draw_settings, fit_size),
    opening=(opening.Basics(), opening.Burst()),
    recipes=(
        *FOR_PROTOCOLS.recipes,
        storage_drills.BulkData(),
        races.Contention(),
        races.LockRaces(),
        races.Starvation(),
        clients.SlowClients(),
        clients.PausedClients(),
        crashes.LongOutage(),
        crashes.KillsDuringStalls(),
        crashes.KillsAfterMaintenance(),
        calendar.DailyMaintenance(),
    ),
)

FOR_STACKS: Final = Repertoire(
    steps=(stacks.draw_stack_load,),
    recipes=(
        stacks.AllFaults(),
        stacks.RepeatedOutage(),
        stacks.DependencyOutage(),
        calendar.PeriodicJobs(),
        connections.CutResponses(),
        connections.HalfOpenConnections(),
        connections.Deploys(),
        connections.NoFaults(),
        races.LockRacesInStack(),
    ),
    opening=(stacks.AllFaults(),),
    mix=ALL,
)
