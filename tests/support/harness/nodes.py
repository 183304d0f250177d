"""Nodes of a system that is never started: what an adapter writes and would run."""

from pathlib import Path
from typing import Any

from gong.harness.adapters import Node
from gong.harness.cluster.network.direct import Direct


def nodes_below(folder: Path, count: int = 3) -> tuple[Node, ...]:
    """Nodes whose ports are their number and the length of the port's name: `peer` of n1 is 15."""
    nodes: list[Node] = []

    def ports(number: int, name: str) -> int:
        return number * 10 + len(name) + 1

    for number in range(1, count + 1):
        data = folder / f"n{number}"
        data.mkdir()
        nodes.append(
            Node(
                number=number,
                host="127.0.0.1",
                data=data,
                ports=lambda name, number=number: ports(number, name),  # type: ignore[misc]
                links=lambda _, target, name: target.address(name),
                group=lambda: nodes,
            )
        )
    return tuple(nodes)


def a_node(tmp_path: Any) -> Node:  # noqa: ANN401
    return Node(
        number=1,
        host="127.0.0.1",
        data=tmp_path,
        ports=lambda _: 1,
        links=lambda one, other, _: Direct().way(one.number, other.number, 1),
        group=tuple,
    )
