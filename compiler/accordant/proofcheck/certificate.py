"""The certificate: what a proof needs, as data and as a JSON file.

A certificate is JSON, with the `format` `accordant-certificate`. Its `version` is 1, or 2 if it has
liveness proofs, or 3 if one of those has `additions`, or 4 if an obligation has `columns`, or 5
if a version has `terms`, or 6 if some `additions` have `timers` or a `proof`. Where a hint in an
older liveness proof no longer fits, `check-proof` searches for another.

- `spec`, `previous`: for each version, its `file`, the `sha256` of a JSON list of its lines and
  those of its imports, the inferred `declarations`, and by name the `terms` of the lemmas that the
  language cannot state, as `model.term_json` describes them.
- `proof`: `obligations` by name; the `corollaries` in the order of their derivation; the `omitted`
  claims.
- `upgrades`: for each `mode`, the `lemmas` and `declarations` of the composed model, the message
  histories that a stop has `lost`, and a `proof`.
- `eventualities`: for each proved `eventually`, the obligations of its proof by name.
- `additions`: for such a proof, the derived `lemmas` and the added `steps`, each with its `kind`,
  the written `step` and the actions that deliver `answers`. `timers` are further lemmas, as terms.
  `proof` has all steps for a claim without a written proof, each with its `kind`, `variables`,
  `formula`, and for an `every` its `name`.
- `abstracted`: the parts whose obligations have opaque payloads: `spec`, a mode of the upgrade, or
  `eventually` and a name.
- `assumptions`: the assumptions, for people to read; `check-proof` derives its own list from the
  spec.

An obligation lists the hypotheses that it `uses`, the `laws` that it asks for, and `instances` of
its quantifiers. `finite` tells cvc5 to try finite models, and `ignores` has the positions of the
guard's conjuncts that are left out. With `columns`, options are encoded as functions.
"""

from typing import Any, Final, Literal

import msgspec

from accordant.model.added_steps import Addition, FoundStep

FORMAT: Final = "accordant-certificate"
VERSION: Final = 1
LIVENESS_VERSION: Final = 2
"""The version of a certificate with liveness proofs; those of version 1 had other obligations."""
ADDITIONS_VERSION: Final = 3
"""The version of a certificate in which a liveness proof has additions."""
COLUMNS_VERSION: Final = 4
"""The version of a certificate in which some evidence asks for `columns`."""
TERMS_VERSION: Final = 5
"""The version of a certificate in which a lemma is a term."""
FOUND_VERSION: Final = 6
"""The version of a certificate with a liveness proof that was found, or with lemmas on timers."""

Mode = Literal["stop", "rolling", "rollback"]


class Refused(Exception):
    """A certificate is damaged, or belongs to another spec. The message says why."""


class OtherVersions(Refused):
    """A certificate covers the upgrade from other versions than those that were given."""


class _Part(msgspec.Struct, frozen=True, omit_defaults=True, forbid_unknown_fields=True):
    pass


class Comparison(_Part, frozen=True, tag="compare"):
    """Asks for `laws.comparison` of `sums`, each a factor and a name, with a number of keys."""

    sums: tuple[tuple[int, str], ...]
    keys: int = 0


class Regrouping(_Part, frozen=True, tag="regroup"):
    """Asks for `laws.regrouping` of a sum, with the positions of the `outer` variables."""

    sum: str
    outer: tuple[int, ...]


class Shift(_Part, frozen=True, tag="shift"):
    """Asks for `laws.shift` of a sum."""

    sum: str


class Fold(_Part, frozen=True, tag="fold"):
    """Asks for `laws.of_fold` of a sum or comprehension over a list."""

    binder: str


type SumLaw = Comparison | Regrouping | Shift | Fold


class Evidence(_Part, frozen=True):
    """Why one obligation holds: the names of the hypotheses that it `uses`, and hints.

    Each of `instances` is a list: the name of a quantifier, and a term for each of its variables.
    If they are given, the solver gets them and no quantifiers. `finite` asks cvc5 to try its finite
    model finder too, which seldom helps. `ignores` are the positions of the conjuncts of the guard
    that it does not need. With `columns`, each option whose uniqueness it uses is encoded as
    functions; see `columns`.
    """

    uses: tuple[str, ...] = ()
    laws: tuple[SumLaw, ...] = ()
    instances: tuple[list[Any], ...] | None = None
    finite: bool = False
    ignores: tuple[int, ...] = ()
    columns: bool = False


class Proof(_Part, frozen=True):
    """The evidence for the obligations of one model, by their names.

    `omitted` are the claims that it neither proves nor uses. Each of `corollaries` follows in one
    state from the inductive properties and the corollaries before it.
    """

    obligations: dict[str, Evidence]
    omitted: tuple[str, ...] = ()
    corollaries: tuple[str, ...] = ()


class Version(_Part, frozen=True):
    """A spec: the digest of its text and imports, and the lemmas that were inferred."""

    file: str
    sha256: str
    declarations: str = ""
    terms: dict[str, Any] = {}


class Upgrade(_Part, frozen=True):
    """The proof of one mode of an upgrade; `earlier` has the modes of the upgrades before it.

    `lemmas` name invariants and facts of the versions, and `declarations` are further ones. The
    full stop empties the `lost` histories. With `marks` it covers the linearization points.
    """

    mode: Mode
    proof: Proof
    earlier: tuple[Mode, ...] = ()
    lemmas: tuple[str, ...] = ()
    declarations: str = ""
    lost: tuple[str, ...] = ()
    marks: bool = False


class Added(_Part, frozen=True):
    """What is added to a written liveness proof: `steps`, and `lemmas` as declarations.

    The lemmas about `timers` are terms. A claim without a written proof gets a whole `proof`.
    """

    steps: tuple[Addition, ...] = ()
    lemmas: str = ""
    timers: tuple[Any, ...] = ()
    proof: tuple[FoundStep, ...] = ()


class Certificate(_Part, frozen=True):
    """The `proof` of a spec, and those of its `upgrades` from `previous` versions, oldest first.

    `eventualities` has the evidence for liveness proofs, by the names of their claims, and
    `additions` has what these proofs need besides their written steps.
    The evidence of the `abstracted` parts, by their labels, is for the model with opaque payloads.
    `assumptions` are for people who read the file; the checker derives its own list from the spec.
    """

    format: str
    version: int
    spec: Version
    proof: Proof
    previous: tuple[Version, ...] = ()
    upgrades: tuple[Upgrade, ...] = ()
    eventualities: dict[str, dict[str, Evidence]] = {}
    abstracted: tuple[str, ...] = ()
    assumptions: tuple[str, ...] = ()
    additions: dict[str, Added] = {}

    def text(self) -> str:
        """Return the content of its file."""
        return msgspec.json.encode(self).decode() + "\n"


def parse(text: str) -> Certificate:
    """Return the certificate in a text. Raises `Refused`."""
    try:
        data = msgspec.json.decode(text)
        if not isinstance(data, dict) or data.get("format") != FORMAT:
            raise Refused("it is not a certificate")
        if (version := data.get("version")) not in range(VERSION, FOUND_VERSION + 1):
            raise Refused(f"it has format version {version}, not {VERSION} to {FOUND_VERSION}")
        return msgspec.convert(data, Certificate)
    except (msgspec.MsgspecError, RecursionError, UnicodeError) as error:
        raise Refused(f"it is damaged: {error}") from None
