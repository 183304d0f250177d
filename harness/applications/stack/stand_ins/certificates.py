"""A certificate authority that exists for one run, and that only that run trusts."""

import os
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

lazy import trustme

from gong.harness.applications.stack.commands import path_of_services
from gong.harness.applications.stack.private_files import STORAGE, PrivateFiles

SERVER: Final = STORAGE / "server.pem"
"""The key and the certificate of all stand-ins."""
_AUTHORITY: Final = STORAGE / "authority.pem"
_IN_CONTAINER: Final = Path("/.gong/authority.pem")
_VARIABLES: Final = (
    "SSL_CERT_FILE",
    "REQUESTS_CA_BUNDLE",
    "CURL_CA_BUNDLE",
    "NODE_EXTRA_CA_CERTS",
    "AWS_CA_BUNDLE",
)
_OF_THE_SYSTEM: Final = ("/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt")
_OF_FEDORA: Final = "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem"
_ENVIRONMENT_DEPTH_MAX: Final = 3
"""The depth of the Python environments in an image, such as /opt/shop/.venv."""
_OF_PACKAGES: Final = (
    "certifi/cacert.pem",
    "stripe/data/ca-certificates.crt",
    "httplib2/cacerts.txt",
)
"""These Python packages ignore the variables."""


def install(hosts: Sequence[str], bundles: Sequence[Path], files: PrivateFiles) -> None:
    """Issue a certificate for the hosts, and make the run's programs trust it. Raises StartError."""
    authority = trustme.CA()
    issued = authority.issue_cert(
        *(name for name in hosts if "_" not in name), "localhost", "127.0.0.1"
    )
    files.create(SERVER.name, issued.private_key_and_cert_chain_pem.bytes())
    files.create(_AUTHORITY.name, authority.cert_pem.bytes())
    for bundle in dict.fromkeys((*filter(os.path.exists, _usual_bundles()), *bundles)):
        files.cover(bundle, _AUTHORITY)


def variables(*, in_containers: bool) -> dict[str, str]:
    """Return the variables with which services trust the run."""
    return dict.fromkeys(_VARIABLES, str(_IN_CONTAINER if in_containers else _AUTHORITY))


def files_for(root: Path | None) -> dict[Path, Path]:
    """Return the files with which a container trusts the run, by their paths inside it."""
    if root is None:  # `install` has covered the bundles of this machine
        return {_IN_CONTAINER: _AUTHORITY}
    root = root.resolve()
    bundles = [root / name.lstrip("/") for name in (*_OF_THE_SYSTEM, _OF_FEDORA)]
    for depth in range(_ENVIRONMENT_DEPTH_MAX + 1):
        for packages in sorted(root.glob("*/" * depth + "lib/python3*/*-packages")):
            bundles += (packages / name for name in _OF_PACKAGES)
    # A link in an image may lead to a file of this machine, and its target is usually in the list.
    found = [each for each in bundles if each.is_file() and each.resolve() == each]
    return dict.fromkeys(
        (_IN_CONTAINER, *("/" / each.relative_to(root) for each in found)), _AUTHORITY
    )


def _usual_bundles() -> Iterator[Path]:
    yield from map(Path, _OF_THE_SYSTEM)
    for programs in map(Path, dict.fromkeys(path_of_services().split(os.pathsep))):
        with suppress(PermissionError):  # after `su`, PATH may name another user's directories
            for packages in sorted(programs.parent.glob("lib/python3*/*-packages")):
                yield from (packages / name for name in _OF_PACKAGES)
