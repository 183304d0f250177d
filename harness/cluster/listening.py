"""Compare the TCP addresses on which a local server listens with those that gong gave it."""

from collections.abc import Collection, Sequence

from gong.harness.cluster.network.socket_tables import EVERY_ADDRESS, address_text, receivers_of


def wrong_address(processes: Sequence[int], host: str, ports: Collection[int], advice: str) -> str:
    """Say where a server listens in place of `ports` on `host`, or return "" if it does not."""
    found = sorted({(at, port) for at, port, _ in receivers_of(processes, "tcp")})
    right = [(at, port) for at, port in found if port in ports and at in (host, *EVERY_ADDRESS)]
    missing = sorted(set(ports) - {port for _, port in right})
    used = ", ".join(address_text(at, port) for at, port in found if (at, port) not in right)
    if not used or not missing:
        return ""
    expected = ", ".join(f"{host}:{port}" for port in missing)
    return f"it listens on {used}, but gong expected {expected}; {advice}"
