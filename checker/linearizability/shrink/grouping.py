"""Group the operations that use the same values, because they can only be deleted together."""

from collections.abc import Hashable

lazy from gong.checker.linearizability.shrink import knowledge
lazy from gong.checker.linearizability.shrink.work import Facts, Work
lazy from gong.history import Operation


def value_groups(work: Work, facts: Facts) -> list[list[int]]:
    """Return groups of indices: the operations on one value, or on values that a cas links."""
    links: dict[Hashable, Hashable] = {}
    for operation in work.operations:
        values = _values_of(operation, facts)
        for value in values:
            links.setdefault(value, value)
        if len(values) == 2:
            links[_root(links, values[0])] = _root(links, values[1])
    members: dict[Hashable, list[int]] = {}
    for operation in work.operations:
        values = _values_of(operation, facts)
        if values:
            members.setdefault(_root(links, values[0]), []).append(operation.index)
    return list(members.values())


def _values_of(operation: Operation, facts: Facts) -> tuple[Hashable, ...]:
    action = facts.action(operation)
    if facts.traits.is_register:
        used = knowledge.use(action)
        return () if used is None else used.makes + used.needs
    return knowledge.element(action)


def _root(links: dict[Hashable, Hashable], value: Hashable) -> Hashable:
    while links[value] != value:
        links[value] = value = links[links[value]]
    return value
