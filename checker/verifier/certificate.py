"""Certificates, which hold the evidence for a verdict, and their file format.

A certificate identifies its history by a digest of the operations, so that it is not applied to
another history. It also carries its own checksum, which detects a damaged file. Neither proves the
verdict: `gong.checker.verifier.verify` does that.
"""

import hashlib
from collections.abc import Iterable, Sequence
from itertools import islice
from pathlib import Path
from typing import Any, Final

import msgspec
from msgspec import UNSET, Struct, UnsetType

from gong.checker.errors import CheckerError
lazy from gong.checker.assumptions import Assumptions
lazy from gong.checker.models.trusted_files import remember
lazy from gong.checker.support.shrink_steps import Step
lazy from gong.checker.verdict import (
    Invalid,
    Linearizable,
    NotLinearizable,
    Undecided,
    Valid,
    Verdict,
    VerdictKind,
)
lazy from gong.checker.verifier.transactions.evidence import Cycles, Evidence, HasEvidence, Schedule
lazy from gong.history import HistoryError, Operation
lazy from gong.history.files.atomic_file import written_whole
lazy from gong.history.files.opening import opened
lazy from gong.history.nesting import TOO_DEEP, is_too_deep
lazy from gong.history.rich_values import canonical_text
lazy from gong.history.values import check_value

VERSION: Final = 1

_READS: Final = frozenset({"get", "read"})
"""Operations whose argument is omitted from the digest, so that stored digests stay valid.

This is safe because the evidence is always checked against the operations themselves.
"""

_BATCH: Final = 4096
"""The number of operations that are encoded for the digest at a time."""


class CertificateError(CheckerError):
    """A certificate cannot be read, or cannot be created for a verdict."""


class OrderEvidence(Struct, frozen=True, kw_only=True, tag="order", forbid_unknown_fields=True):
    """The evidence that a history is linearizable."""

    operations: tuple[int, ...]
    """A linearization, as indices of operations."""


class CoreEvidence(Struct, frozen=True, kw_only=True, tag="core", forbid_unknown_fields=True):
    """The evidence that a history is not linearizable."""

    operations: tuple[int, ...]
    """The indices of operations that have no linearization."""
    steps: tuple[Step, ...]
    """The steps from the whole history to the core: a key, then cuts and sound deletions."""
    is_minimal: bool
    """Whether any further sound deletion would make the core linearizable. It is not verified."""
    found_by: str
    """The name of the structure that the engine found, or "search". It is not verified."""
    found: tuple[int, ...]
    """The operations that the engine reported. They are not verified."""
    explanation: str
    """The explanation for human readers. It is not verified."""


class FactsEvidence(Struct, frozen=True, kw_only=True, tag="facts", forbid_unknown_fields=True):
    """The evidence that a history has no linearization that respects the certificate's assumptions."""

    operation: int
    """The index of an operation whose object has no such order, unless the stamps contradict real time."""
    found: tuple[int, ...]
    """The operations that the explanation lists. They are not verified."""
    explanation: str
    """The explanation for human readers. It is not verified."""


class Certificate(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """One verdict on one history, with its evidence."""

    certificate: int = VERSION
    """The version of the file format."""
    verdict: VerdictKind
    model: str
    """The value of `--model`."""
    initial: Any | UnsetType = UNSET
    """The value of `--initial`, or absent for the model's default initial state."""
    key_fields: tuple[str, ...] | UnsetType = UNSET
    """The value of `--key-fields`, or absent if the key's fields were not named."""
    assumptions: Assumptions | UnsetType = UNSET
    """The declared facts that the order respects, or on which the violation rests."""
    consistency: str
    operations: int
    """The number of operations in the history, including failed operations."""
    digest: str
    """The digest of the operations; see `digest_of`."""
    evidence: OrderEvidence | CoreEvidence | FactsEvidence | Evidence
    checksum: str = ""
    """The checksum of all other fields; see `checksum_of`."""


_MEGABYTES_MAX: Final = 256
_CHARACTERS_MAX: Final = {
    "commas": (b",", 25_000_000),
    "brackets and quotes": (b'[]{}"', 6_000_000),
}
"""These bound the memory of the decoded values. An order has one comma for each operation."""

_DECODER: Final = msgspec.json.Decoder(Certificate)


def certify(
    operations: Sequence[Operation],
    verdict: Verdict,
    *,
    model: str,
    initial: Any | UnsetType = UNSET,  # noqa: ANN401 - any JSON value
    consistency: str = "linearizable",
    key_fields: Sequence[str] = (),
) -> Certificate:
    """Return a certificate for the verdict that `check` reached on `operations`.

    If `model` names a file or a module, `gong verify` may import it for this user from now on.

    Raises:
        CertificateError: the verdict is undecided, the violation was not shrunk to a core, the
            guarantee is neither linearizability nor an isolation level, or the evidence cannot be
            written as JSON.
    """
    if isinstance(verdict, Valid | Invalid):
        consistency = verdict.guarantee
    elif consistency != "linearizable" and not isinstance(verdict, Undecided):
        raise CertificateError(
            f"there are no certificates for the consistency model {consistency}, only for "
            "linearizable"
        )
    evidence: OrderEvidence | CoreEvidence | FactsEvidence | Evidence
    match verdict:
        case Linearizable(witness):
            evidence = OrderEvidence(operations=tuple(witness.order))
        case NotLinearizable(found) if verdict.assumptions:
            evidence = FactsEvidence(
                operation=found.operation, found=found.operations, explanation=found.explanation
            )
        case NotLinearizable(found):
            if not found.core:
                raise CertificateError(
                    "the violation was not shrunk to a core that can be verified: shrinking was "
                    "turned off, or ran out of time, memory or its allowance of work"
                )
            for step in found.steps:
                _reject_non_json((step.key, *(step.elements or ())))
            evidence = CoreEvidence(
                operations=found.core,
                steps=found.steps,
                is_minimal=found.is_minimal,
                found_by=found.rule,
                found=found.operations,
                explanation=found.explanation,
            )
        case Undecided():
            raise CertificateError("an undecided verdict has no evidence")
        case Valid(findings=findings) | Invalid(findings=findings):
            if not isinstance(findings, HasEvidence):
                raise CertificateError(f"there are no certificates for the model {model}")
            evidence = findings.evidence()
            if isinstance(evidence, Cycles):
                _reject_non_json(edge.key for cycle in evidence.cycles for edge in cycle)
    certificate = Certificate(
        verdict=verdict.kind,
        model=model,
        initial=initial,
        key_fields=tuple(key_fields) or UNSET,
        assumptions=getattr(verdict, "assumptions", None) or UNSET,
        consistency=consistency,
        operations=len(operations),
        digest=digest_of(operations),
        evidence=evidence,
    )
    remember(model)
    return sealed(certificate)


def _reject_non_json(values: Iterable[object]) -> None:
    for value in values:
        try:
            check_value(value)
        except TypeError as why:
            raise CertificateError(f"a certificate is JSON, and {why}") from why
        except ValueError:  # JSON can still encode this value, if imperfectly
            continue


def sealed(certificate: Certificate) -> Certificate:
    """Return the certificate with its checksum filled in."""
    return msgspec.structs.replace(certificate, checksum=checksum_of(certificate))


def checksum_of(certificate: Certificate) -> str:
    """Return the SHA-256 of the certificate as JSON, with an empty checksum."""
    bare = msgspec.structs.replace(certificate, checksum="")
    return hashlib.sha256(
        msgspec.json.encode(bare, order="deterministic", enc_hook=float)
    ).hexdigest()


def digest_of(operations: Iterable[Operation]) -> str:
    """Return the SHA-256 that identifies the operations.

    That includes ranks, but not nodes or errors. It omits times and stamps, which the verifier reads
    from the history itself.
    """
    digest = hashlib.sha256()
    rows = (
        (
            o.index,
            o.process,
            o.session,
            o.seq,
            o.f,
            o.key,
            None if o.f in _READS else o.value,
            o.output,
            o.outcome.value,
            o.call,
            o.return_,
        )
        for o in operations
    )
    while batch := list(islice(rows, _BATCH)):
        try:
            data = msgspec.json.encode(batch, order="deterministic", enc_hook=float)
        except TypeError:  # some values cannot be encoded as JSON
            data = canonical_text(batch).encode(errors="surrogatepass")
        digest.update(data)
    return digest.hexdigest()


def write(path: Path, certificate: Certificate) -> None:
    """Write the certificate to `path` atomically.

    Raises:
        OSError: the file cannot be written.
    """
    data = msgspec.json.encode(certificate, enc_hook=float)  # the hook encodes EDN's `Double`
    if not isinstance(certificate.evidence, OrderEvidence | Schedule):
        # A refutation is short enough to read; an order is not.
        data = msgspec.json.format(data, indent=1)
    with written_whole(path) as file:
        file.write(data + b"\n")


def read(path: Path) -> Certificate:
    """Read a certificate without checking its checksum.

    Raises:
        CertificateError: the file cannot be read or is not a certificate of this version.
    """
    try:
        with opened(path, warnings=[]) as file:
            return decode(file.read((_MEGABYTES_MAX << 20) + 1))
    except HistoryError as why:
        raise CertificateError(str(why)) from why
    except CertificateError as why:
        raise CertificateError(f"{path}: {why}") from why


def decode(data: bytes) -> Certificate:
    """Decode a certificate from the contents of its file.

    Raises:
        CertificateError: `data` is not a certificate of this version.
    """
    if len(data) > _MEGABYTES_MAX << 20:
        raise CertificateError(f"the certificate is larger than the limit of {_MEGABYTES_MAX} MB")
    for name, (characters, most) in _CHARACTERS_MAX.items():
        if sum(map(data.count, characters)) > most:
            raise CertificateError(f"the certificate exceeds the limit of {most:,} {name}")
    if is_too_deep(data):
        raise CertificateError(f"not a certificate: {TOO_DEEP}")
    try:
        certificate = _DECODER.decode(data)
    except (ValueError, RecursionError) as why:
        raise CertificateError(f"not a certificate: {str(why)[:300]}") from why
    if certificate.certificate != VERSION:
        raise CertificateError(
            f"the certificate has format version {certificate.certificate}, expected {VERSION}"
        )
    return certificate
