"""What can a lemma say? Atoms, lemmas, and the rows and shapes that they speak of.

Read `lemma` first.
"""

# mypy: implicit-reexport

lazy from accordant.inference.language.atom import (
    EXISTS,
    FORMALS,
    NEVER,
    PART,
    SENDER,
    SLOTS,
    Atom,
    Kind,
    byzantine_nodes,
    canonicalize,
    constants,
    formals_for,
    growing,
    needs_witness,
    occurrences,
    positive,
    rows,
    variables,
    witnessed,
)
lazy from accordant.inference.language.facts import Fact, Facts, idle
lazy from accordant.inference.language.key_types import keys
lazy from accordant.inference.language.lemma import Lemma, Part
lazy from accordant.inference.language.pending import Links, has_position, scoped
lazy from accordant.inference.language.record_rows import Split, cone, fields, records
lazy from accordant.inference.language.shapes import (
    argument_shapes,
    cases_of,
    has_variant,
    stored_parts,
    tag_sorts,
    unused,
    with_blanks,
)
lazy from accordant.inference.language.value_text import (
    ANY,
    UNWRITTEN,
    Inexpressible,
    Projection,
    Values,
    column_text,
    parts_of,
    some,
)
