"""The file of a certificate."""

import os
import tempfile
from pathlib import Path

from accordant_common.files import drafting
from accordant_common.text_files import TextError, read_text

from accordant.errors import UsageError
from accordant.frontend import Compiled
from accordant.pipeline.files import CERTIFICATE, may_write
from accordant.proofcheck.certificate import Certificate, Refused, parse
from accordant.proofcheck.check import OUT_OF_TIME
from accordant.proofcheck.whole import Checked


def read_certificate(path: Path) -> Certificate:
    """Return the certificate in a file. Raises `UsageError` or `Refused`."""
    try:
        return parse(read_text(path))
    except OSError as error:
        raise UsageError(
            f"cannot read {path}: {error.strerror}\n"
            "`accordant verify SPEC --certificate FILE` writes a certificate"
        ) from None
    except TextError as error:
        raise Refused(str(error)) from None


def check_writable(path: Path) -> None:
    """Raise `UsageError` unless a certificate can be written to a path."""
    if path.is_dir():
        raise UsageError(f"--certificate: {path} is a directory; name a file")
    if not may_write(path, CERTIFICATE):
        raise UsageError(
            f"--certificate: {path} exists and is not a certificate; name another file"
        )
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        tempfile.TemporaryFile(dir=os.path.dirname(os.path.realpath(path))).close()
    except OSError as error:
        raise _cannot_write(path, error) from None


def write_certificate(path: Path, certificate: Certificate) -> None:
    """Write a certificate atomically. Raises `UsageError`."""
    check_writable(path)
    try:
        with drafting(path) as draft:
            draft.write(certificate.text().encode(), durable=True)
            draft.commit()
    except OSError as error:
        raise _cannot_write(path, error) from None


def _cannot_write(path: Path, error: OSError) -> UsageError:
    reason = "its directory is a file" if isinstance(error, FileExistsError) else error.strerror
    return UsageError(f"--certificate: cannot write {path}: {reason}")


def safety_claims(spec: Compiled) -> set[str]:
    """Return the names of the claims that a certificate covers."""
    model = spec.model.with_marks
    claims = {fact.name for fact in model.facts} | {claim.name for claim in model.properties}
    return claims | {one.name for action in model.actions for one in action.assertions}


def missing(certificate: Certificate, checked: Checked, spec: Compiled, upgrades: bool) -> str:
    """Return why a certificate is not complete, if it is not. `upgrades`: its upgrade is proved."""
    if not (claims := safety_claims(spec)) and not certificate.eventualities:
        return "the spec has no safety claim"
    if not claims.isdisjoint(certificate.proof.omitted):
        return "not every safety claim is proved"
    if not upgrades:
        return "the upgrade is not proved"
    if any(verdict.cause == "out_of_time" for _, verdict in checked.having("undecided")):
        return f"{OUT_OF_TIME}; raise it with --timeout"
    return ""
