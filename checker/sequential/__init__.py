"""Check sequential consistency and multi-dispatch linearizability (`mdl`).

Linearizability constrains only real-time order, so each object can be checked separately. The two
consistency models here also preserve the order in which each client issued its operations, so all
objects must be checked together. Start with `chains`, which defines issue order, and then read
`decide`, which runs the check.
"""

lazy from gong.checker.sequential.decide import (
    ENGINE as ENGINE,
    check as check,
    search_history as search_history,
)
lazy from gong.checker.sequential.problem import Consistency as Consistency
lazy from gong.checker.sequential.stamps import order_from_stamps as order_from_stamps
lazy from gong.checker.sequential.witness import validate_order as validate_order
