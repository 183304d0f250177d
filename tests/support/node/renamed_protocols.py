"""The built-in protocols under other names, as a user would register them: without `testing`."""

from dataclasses import replace

from gong.node.protocols import PROTOCOLS

MULTIPAXOS, MDL, EPAXOS, SPAXOS = (
    replace(PROTOCOLS[name], name="mine", testing="")
    for name in ("multipaxos", "mdl", "epaxos", "spaxos")
)
