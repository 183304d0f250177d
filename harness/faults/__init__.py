"""Fault injection. The faults of a run are a list of steps: a moment, an action, a target, a length.

    plan            the steps as data
    moments/        when a step happens: log lines, leaders, messages, calls and file operations
    actions/        what it does, through `control`
    strategies/     what proposes steps, guided by `coverage/`
    execution/      what performs and records them

`fault` is the interface of actions and strategies, and `traits` is what they declare. `kinds` lists
the built-in ones, and `selection`, `aimed` and `when` interpret the names in `--faults`.
"""

lazy from gong.harness.cluster.network.interface import Ability
lazy from gong.harness.cluster.processes import ChangeRefused
lazy from gong.harness.faults.control import ClusterControl
lazy from gong.harness.faults.fault import Fault, Need, Placement, Role, Strategy
lazy from gong.harness.faults.interface import FaultStats, Kill, Target
lazy from gong.harness.faults.kinds import KINDS
lazy from gong.harness.faults.moments.watch import Choice
lazy from gong.harness.faults.plan import Moment, Step

__all__ = [
    "KINDS",
    "Ability",
    "ChangeRefused",
    "Choice",
    "ClusterControl",
    "Fault",
    "FaultStats",
    "Kill",
    "Moment",
    "Need",
    "Placement",
    "Role",
    "Step",
    "Strategy",
    "Target",
]
