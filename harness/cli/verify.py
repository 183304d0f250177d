"""`gong verify`: check a certificate against its history, without the engines that made it."""

import shlex
from pathlib import Path
from typing import Final

import click
from msgspec import UNSET

from gong.checker.support.garbage import without_gc
from gong.checker.verifier.verify import CONFIGURATIONS_MAX, verify
from gong.harness.cli.common_options import single_option
from gong.harness.cli.files import (
    FIELDS,
    KEY_FIELDS,
    READER,
    HistoryFile,
    format_option,
    keep_apart,
    keyed_option,
    load_history,
)
lazy from gong.checker import CheckerError, Model, ModelError, find_model
lazy from gong.checker.input.keys import with_keys_for
lazy from gong.checker.models import trusted_files
lazy from gong.checker.models.by_name import ALIASES
lazy from gong.checker.verifier.certificate import (
    Certificate,
    CertificateError,
    CoreEvidence,
    FactsEvidence,
    OrderEvidence,
    read,
)
lazy from gong.checker.verifier.transactions.evidence import BadReads, Cycles, Schedule
lazy from gong.harness.cli import ExitCode, InputError
lazy from gong.harness.cli.models import named_model, reporting_errors_of
lazy from gong.harness.formatting.terminal import echo

_EPILOG: Final = """\b
Example:
  gong check --model register --certificate certificate.json history.jsonl
  gong verify history.jsonl certificate.json
\b
Exit status: 0 the certificate proves its verdict, 1 it does not, 2 the limit
of --configurations was reached, 254 invalid arguments or input.
"""

_LISTED_MAX: Final = 50
"""A larger core is counted, and not listed."""


@click.command("verify", epilog=_EPILOG)
@click.argument("file", type=HistoryFile())
@click.argument(
    "certificate_path",
    metavar="CERTIFICATE",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
)
@READER
@format_option()
@keyed_option
@single_option(
    "--model",
    "model_name",
    metavar="MODEL",
    help="Your own model, as FILE.py:NAME or package.module:NAME. Without this option, gong "
    "imports the certificate's model only if you have named that file before.",
)
@KEY_FIELDS
@FIELDS
@click.option(
    "--configurations",
    "configurations_max",
    type=click.IntRange(min=1),
    default=CONFIGURATIONS_MAX,
    show_default=True,
    help="The maximum number of search configurations to try when verifying a counterexample.",
)
@without_gc()  # operations have no cycles, and each pass would traverse all of them
def command(
    *,
    file: str,
    certificate_path: Path,
    format_name: str,
    model_name: str | None,
    keyed: bool | None,
    key_fields: tuple[str, ...],
    fields: tuple[str, ...],
    reader: str | None,
    configurations_max: int,
) -> ExitCode:
    """Verify a certificate from `gong check --certificate` against its history.

    gong replays the order or the schedule of a valid history, and checks each step of the proof of
    a violation. If the verdict rests on --trust-stamps or --effect-within, the certificate names
    that, and gong tries every order that those facts allow.
    """
    keep_apart([file, certificate_path], {})
    try:
        certificate = read(certificate_path)
        model = _model_of(certificate, model_name)
        if not key_fields and certificate.key_fields is not UNSET:
            key_fields = certificate.key_fields
        history = load_history(
            file,
            format_name=format_name,
            keyed=keyed,
            key_fields=key_fields,
            fields=fields,
            reader=reader,
        )
        with reporting_errors_of(model):
            if certificate.initial is not UNSET:
                model = model.with_initial(certificate.initial)
            history = with_keys_for(history, model)
            for note in history.warnings:  # a certificate claims only the formal verdict
                echo(f"{file}: note: {note}", err=True)
            flaw = verify(
                history.operations, certificate, model, configurations_max=configurations_max
            )
    except CertificateError as why:
        raise InputError(str(why)) from why
    except CheckerError as why:
        raise InputError(f"{certificate_path}: {why}") from why
    if flaw is None:
        echo(f"verified: {_in_words(certificate, model_name or certificate.model)}")
        return ExitCode.VALID
    if flaw.is_undecided:
        echo(f"undecided: {flaw.reason}")
        return ExitCode.UNDECIDED
    echo(f"NOT verified: {flaw.reason}")
    return ExitCode.NOT_VALID


def _model_of(certificate: Certificate, named: str | None) -> Model:
    """Return the model. A certificate is data, so it cannot choose the code that gong runs."""
    stored = certificate.model
    if not trusted_files.names_user_code(stored):
        if named is None:
            return find_model(stored)
        if (model := named_model(named)).name != ALIASES.get(stored, stored) and named != stored:
            raise ModelError(f"the certificate is for the model {stored!r}, not {named!r}")
        return model
    if named is not None:
        model = named_model(named)
        trusted_files.remember(named)
        return model
    if not trusted_files.is_remembered(stored):
        shown = shlex.quote(stored) if stored.isprintable() else repr(stored)
        raise ModelError(
            "the certificate's model is Python code that you have not named, or that has changed "
            f"since; if you trust it, add --model {shown[:300]}"
        )
    # `named_model` also imports from the current directory, which may hold the sender's files.
    is_here = trusted_files.files_of(stored)[0].is_relative_to(Path.cwd())
    return named_model(stored) if is_here else find_model(stored)


def _in_words(certificate: Certificate, model: str) -> str:
    claim = f"{certificate.consistency} as a {model}"
    if certificate.assumptions:
        claim += f", assuming {certificate.assumptions}"
    match certificate.evidence:
        case OrderEvidence():
            return f"{claim}; the order of its operations was replayed and respects real time"
        case CoreEvidence(operations=operations) if len(operations) > _LISTED_MAX:
            return (
                f"NOT {claim}; no order explains the {len(operations):,} operations of the "
                "certificate's core, and every step that reduces the history to them is sound"
            )
        case CoreEvidence(operations=operations):
            return (
                f"NOT {claim}; no order explains the operations {', '.join(map(str, operations))} "
                "(counted from 0), and every step that reduces the history to them is sound"
            )
        case FactsEvidence(operation=operation):
            return (
                f"NOT {claim}; no order that respects this explains operation {operation} (counted "
                "from 0) and the others"
            )
        case Schedule(order=order):
            return f"{claim}; a schedule of {len(set(order))} transactions was replayed"
        case BadReads(anomaly=anomaly, reads=reads):
            readers = " and ".join(dict.fromkeys(f"T{reader}" for reader, _ in reads))
            return f"NOT {claim}; the reads of {readers} show {anomaly}"
        case Cycles(anomaly=anomaly, cycles=cycles):
            members = ", ".join(f"T{edge.source}" for edge in cycles[0])
            others = ", and every other order of the writes has such a cycle too"
            return (
                f"NOT {claim}; the history shows every edge of the {anomaly} cycle {members}"
                f"{others if len(cycles) > 1 else ''}"
            )
