"""Fault injection. The faults of a run are a list of steps: a moment, an action, a target, a length.

    plan            the steps as data
    moments/        when a step happens: log lines, leaders, messages, calls and file operations
    actions/        what it does, through `control`
    strategies/     what proposes steps, guided by `coverage/`
    execution/      what performs and records them

`fault` is the interface of actions and strategies, and `traits` is what they declare. `kinds` lists
the built-in ones, and `selection`, `aimed` and `when` interpret the names in `--faults`.
"""

from gong.harness.cluster.network.interface import Ability as Ability
from gong.harness.cluster.supervisor import ChangeRefused as ChangeRefused
from gong.harness.faults.control import ClusterControl as ClusterControl
from gong.harness.faults.fault import (
    Fault as Fault,
    Need as Need,
    Placement as Placement,
    Role as Role,
    Strategy as Strategy,
)
from gong.harness.faults.interface import (
    FaultStats as FaultStats,
    Kill as Kill,
    Nemesis as Nemesis,
    Target as Target,
)
from gong.harness.faults.kinds import KINDS as KINDS
from gong.harness.faults.moments.watch import Choice as Choice
from gong.harness.faults.plan import Moment as Moment, Step as Step
