"""The network between the nodes of a system under test, and the faults that it can inject.

    async with open_network("namespaces", nodes=3, random=Random(seed)) as network:
        peer = network.way(2, 1, 7000)
        command = ["./server", "--listen", f"{network.host(2)}:7000", "--peer", peer]
        process = await trio.lowlevel.open_process([*network.inside(2), *command])

        client = Client(network.way(CLIENTS, 2, 7000))      # in this process, or any other
        for source, target in partitions.one_node([1, 2, 3], random):
            network.cut(source, target)
        network.heal()

Start reading with `interface`. `open_network` in `opening` creates three kinds of network:

| kind | for | needs | abilities |
|---|---|---|---|
| `"proxies"` | servers that take a peer's address from `way` | nothing | CUT, SLOW, BREAK |
| `"namespaces"` | any server | root, or user namespaces and /dev/net/tun | all |
| `"direct"` | runs without network faults | nothing | none |

Servers are started in the same way with each kind: they listen on `host(n)`, and their command is
prefixed with `inside(n)`. With namespaces, a port has the same address for its own server, its
peers and the clients. The addresses that a server advertises to clients therefore work, once
`way(CLIENTS, n, port)` has been called for them.
"""

__all__ = ["interface", "opening", "partitions"]
