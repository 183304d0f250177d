"""What a stack gets in virtual time: host names, fixed ports, certificates and private files."""

from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from random import Random
from ssl import PROTOCOL_TLS_SERVER, SSLContext

import trio

from gong.harness.cluster.interface import Node
from gong.harness.cluster.network.opening import open_network
from gong.harness.cluster.network.routed import RoutedProxies
from gong.harness.stack import migrations
from gong.harness.stack.addresses import Resolver
from gong.harness.stack.dependency import Dependency
from gong.harness.stack.deployment import Deployment, Part
from gong.harness.stack.private_files import PrivateFiles
from gong.harness.stack.stand_ins import certificates
from gong.harness.stack.wiring import Wiring


class Surroundings:
    """The network and the files of one run. Created by `open_surroundings`."""

    def __init__(self, wiring: Wiring, network: RoutedProxies, files: PrivateFiles) -> None:
        self._wiring, self.network, self._files = wiring, network, files
        self.resolver = Resolver(wiring.addresses, wiring.layout, network)
        self.variables = {"no_proxy": "*"}  # a proxy of the machine is out of reach
        self.migrated_at: float | None = None
        """When the migrations ended, if the run has received their result."""

    def install(
        self, nodes: Sequence[Node], parts: Mapping[str, Part], deployment: Deployment, base: Path
    ) -> None:
        """Prepare everything for the first node's start. Raises StartError."""
        files, wiring = self._files, self._wiring
        if migrations.ARCHIVE.exists():
            self.migrated_at = migrations.restore()
        files.protect(deployment.protected)
        for volume in (each for each in deployment.volumes if not each.exists()):
            volume.mkdir(parents=True)
        files.make_executable(deployment.scripts)
        if deployment.secrets:
            files.add_secrets(deployment.secrets)
        self.resolver.install(nodes, files)
        if secure := {
            r: p for r, p in parts.items() if isinstance(p, Dependency) and p.has_certificate
        }:
            hosts = [name for role in secure for name in wiring.addresses.hosts[role]]
            bundles = [base / name for part in secure.values() for name in part.bundles]
            certificates.install(hosts, bundles, files)
            self.variables |= certificates.TRUSTING
            (context := SSLContext(PROTOCOL_TLS_SERVER)).load_cert_chain(certificates.SERVER)
            of_http = (role for role, part in secure.items() if part.url.startswith("http"))
            for node in wiring.layout.nodes_in(of_http):
                self.network.decrypt(node, context)


@asynccontextmanager
async def open_surroundings(wiring: Wiring, random: Random) -> AsyncIterator[Surroundings]:
    """Open the network. That succeeds only under the supervisor, where mounts are private."""
    async with (
        open_network("proxies", nodes=len(wiring.layout.names), random=random) as network,
        trio.open_nursery() as serving,
    ):
        assert isinstance(network, RoutedProxies)
        with PrivateFiles() as files:
            surroundings = Surroundings(wiring, network, files)
            serving.start_soon(surroundings.resolver.serve)
            yield surroundings
        serving.cancel_scope.cancel()
