"""The nodes of a stack that is never started."""

from pathlib import Path

import gong


def nodes_of(stack):
    """Node n listens on port 100n, and its link from node m on 900m."""
    nodes = []
    for number, name in enumerate(stack.layout.names, start=1):
        node = gong.Node(
            number=number,
            name=name,
            host="127.0.0.1",
            data=Path("/a b") / name,
            ports=lambda _, number=number: 1000 + number,
            links=lambda source, target, _: f"127.0.0.1:9{source.number}0{target.number}",
            group=lambda: nodes,
        )
        nodes.append(node)
    return {node.name: node for node in nodes}
