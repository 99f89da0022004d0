"""Inferred facts about quorums: that two intersect, or one has all nodes or a correct one.

Most proofs about quorums need such a fact. All are conjectured, and those are kept that follow from
the thresholds for any number of nodes. Quorums of sets that are equal, or differ in one node, may
intersect too.

Needed by benchmarks/edits/election.accord.
"""

from collections.abc import Collection, Iterator
from dataclasses import dataclass
from itertools import combinations_with_replacement

from accordant.cache import Cache
from accordant.inference.printing import snake
from accordant.model.formulas.forms import Names
from accordant.model.formulas.membership import Contains, at_least
from accordant.model.formulas.substitute import bound_variables
from accordant.model.system import Fact, Model, QuorumLayout
from accordant.model.term import (
    Apply,
    Quantified,
    Sort,
    Term,
    Var,
    conjunction,
    equivalence,
    exists,
    forall,
    implication,
    negation,
    subterms,
)
from accordant.prove.lemmas import Declaration, declared_names
from accordant.prove.quorums import prove_fact
from accordant.verdict import FactProved

type _About = tuple[frozenset[Sort], int, bool]


@dataclass(frozen=True, slots=True)
class QuorumFact:
    """A fact, and how it is declared."""

    fact: Fact
    declaration: Declaration


def missing_facts(model: Model, cache: Cache | None) -> tuple[QuorumFact, ...]:
    """Return facts that are proved and that the spec does not have."""
    said = {_about(fact.formula) for fact in model.facts if fact.formula is not None}
    taken = declared_names(model)
    claims = [c for c in _claims(model, taken) if _about(c.fact.formula) not in said]
    found = [c for c in claims if isinstance(prove_fact(model, c.fact, cache).verdict, FactProved)]
    known = {*said, *(_about(claim.fact.formula) for claim in found)}
    return tuple(claim for claim in found if not _follows(_about(claim.fact.formula), known))


def further_facts(model: Model) -> Iterator[Declaration]:
    """Yield unproved facts that the searches omit, since they make proofs harder.

    They say that a set has a quorum, and that three quorums intersect.
    """
    taken = declared_names(model)
    for quorum in model.quorums:
        if quorum.base is None:
            continue
        # The prover applies a fact about all sets only to those that are values of the spec.
        role = quorum.of
        for name, binder, base in (
            ("a_set_has", f"forall {{s}}: set {role}: ", "{s}"),
            ("all_have", "", f"{role}"),
            ("all_but_one_have", f"forall {{n}}: {role}: ", f"({role} - {{n}})"),
        ):
            text = f"{binder}{base} != {{{{}}}} implies exists {{q}}: {quorum.name} of {base}: true"
            yield _declaration(f"{name}_a_{snake(quorum.name)}", text, taken)
    whole = [quorum for quorum in model.quorums if quorum.met is None and quorum.base is None]
    for three in combinations_with_replacement(whole, 3):
        if len({quorum.of for quorum in three}) == 1:
            names = [quorum.sort.name for quorum in three]
            text = "forall {{p}}: {}, {{q}}: {}, {{s}}: {}:\n        ".format(*names)
            text += (
                f"exists {{n}}: {three[0].of}: {{n}} in {{p}} and {{n}} in {{q}} and {{n}} in {{s}}"
            )
            yield _declaration("_".join(map(snake, names)) + "_meet", text, taken)


def _follows(about: _About, known: Collection[_About]) -> bool:
    """Whether a fact only says that a quorum has a member, which an intersection implies."""
    sorts, count, exists_ = about
    return exists_ and count == 2 and any(sorts <= others and n == 3 for others, n, _ in known)


def _about(formula: Term | None) -> _About:
    """Return a key that distinguishes these facts: sorts, number of variables, any `exists`."""
    assert formula is not None
    variables = bound_variables(formula)
    claims = any(isinstance(t, Quantified) and t.kind == "exists" for t in subterms(formula))
    return frozenset(v.sort for v in variables), len(variables), claims


def _claims(model: Model, taken: Collection[str]) -> Iterator[QuorumFact]:
    quorums = [quorum for quorum in model.quorums if quorum.met is None and quorum.base is None]
    for quorum in quorums:
        several, node = Var("q", quorum.sort), Var("n", quorum.of)
        inside = Apply(quorum.member, (node, several))
        text = f"forall {{q}}: {quorum.sort}, {{n}}: {quorum.of}: {{n}} in {{q}}"
        name = f"{snake(quorum.sort.name)}_is_all".replace("all_is_all", "all_is_everyone")
        yield _fact(name, forall((several, node), inside), text, taken)
        yield _intersection(model, quorum, None, taken)
    for first, second in combinations_with_replacement(quorums, 2):
        if first.of == second.of:
            yield _intersection(model, first, second, taken)
    relative = [quorum for quorum in model.quorums if quorum.base is not None]
    for first, second in combinations_with_replacement(relative, 2):
        if first.of == second.of:
            yield from _intersection_in_sets(model, first, second, taken)
    for quorum in relative:
        assert quorum.base is not None
        row = (Var("n", quorum.of), Var("q", quorum.sort))
        whole = forall(row[::-1], implication(Apply(quorum.base, row), Apply(quorum.member, row)))
        text = f"forall {{s}}: set {quorum.of}, {{q}}: {quorum.name} of {{s}}, {{n}}: {quorum.of}: "
        name = f"{snake(quorum.name)}_is_the_whole_set"
        yield _fact(name, whole, text + "{n} in {s} implies {n} in {q}", taken)


def _intersection_in_sets(
    model: Model, first: QuorumLayout, second: QuorumLayout, taken: Collection[str]
) -> Iterator[QuorumFact]:
    """Claim that two quorums of one set intersect, or of sets that differ in one node."""
    node, p, q = Var("n", first.of), Var("p", first.sort), Var("q", second.sort)
    common = [Apply(first.member, (node, p)), Apply(second.member, (node, q))]
    correct = [negation(Apply(b.faulty, (node,))) for b in model.byzantine if b.role == first.of]
    meet = exists((node,), conjunction((*common, *correct)))
    said = f"exists {{n}}: {first.of}: {{n}} in {{p}} and {{n}} in {{q}}"
    said += " and {n} is correct" * bool(correct)

    def bases(member: Var) -> tuple[Term, Term]:
        assert first.base is not None
        assert second.base is not None
        return Apply(first.base, (member, p)), Apply(second.base, (member, q))

    def only(side: int) -> tuple[Sort, Contains]:
        return first.of, lambda m: conjunction((bases(m)[side], negation(bases(m)[1 - side])))

    name, member = f"{snake(first.name)}_meets_{snake(second.name)}", Var("m", first.of)
    binders = f"set {first.of}, {{p}}: {first.name} of {{s}}, {{q}}: {second.name} of"
    same = forall((member,), equivalence(*reversed(bases(member))))
    text = f"forall {{s}}: {binders} {{s}}:\n        {said}"
    yield _fact(f"{name}_of_one_set", forall((p, q), implication(same, meet)), text, taken)
    near = negation(at_least(2, (only(0), only(1)), Names()))
    text = f"forall {{s}}, {{t}}: {binders} {{t}}:\n        "
    text += f"size({{s}} - {{t}}) + size({{t}} - {{s}}) <= 1 implies ({said})"
    if "size" not in taken:
        yield _fact(f"{name}_one_apart", forall((p, q), implication(near, meet)), text, taken)


def _intersection(
    model: Model, first: QuorumLayout, second: QuorumLayout | None, taken: Collection[str]
) -> QuorumFact:
    """Claim that two quorums have a node in common, one that is correct where some are not.

    Without a `second` the claim is that one quorum has such a node.
    """
    node, p = Var("n", first.of), Var("p", first.sort)
    quorums, common = [p], [Apply(first.member, (node, p))]
    bindings, text = f"{{p}}: {first.sort}", "{n} in {p}"
    name = f"{snake(first.sort.name)}_has_a_member"
    if second is not None:
        q = Var("q", second.sort)
        quorums.append(q)
        common.append(Apply(second.member, (node, q)))
        same = first == second
        bindings = ("{p}" if same else bindings) + f", {{q}}: {second.sort}"
        text = "{n} in {p} and {n} in {q}"
        name = f"{snake(first.sort.name)}_meets_{snake(second.sort.name)}"
    correct = [
        negation(Apply(byzantine.faulty, (node,)))
        for byzantine in model.byzantine
        if byzantine.role == first.of
    ]
    formula = forall(quorums, exists((node,), conjunction((*common, *correct))))
    text = f"forall {bindings}: exists {{n}}: {first.of}: {text}"
    return _fact(name, formula, f"{text} and {{n}} is correct" if correct else text, taken)


def _unused(name: str, taken: Collection[str]) -> str:
    while name in taken:
        name += "_2"
    return name


def _fact(name: str, formula: Term, text: str, taken: Collection[str]) -> QuorumFact:
    declaration = _declaration(name, text, taken)
    return QuorumFact(Fact(declaration.name, formula), declaration)


def _declaration(name: str, text: str, taken: Collection[str]) -> Declaration:
    name = _unused(name, taken)
    text = text.format_map({variable: _unused(variable, taken) for variable in "npqst"})
    line = f"fact {name}: {text}"
    if len(line) > 100 or "\n" in line:
        line = f"fact {name}:\n    {text}"
    return Declaration(name, f"{line}\n")
