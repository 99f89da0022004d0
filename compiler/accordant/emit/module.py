"""The whole module: header, types, messages, roles and tables, in the order of the spec."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path, PurePosixPath
from typing import assert_never

from ruff_api import FormatOptions, format_string

from accordant.diagnostics import Span
from accordant.emit.code.effects import durability, given_up
from accordant.emit.code.expressions import Expressions
from accordant.emit.code.frame import Lines
from accordant.emit.code.handlers import rendered
from accordant.emit.code.roles import RoleWriter
from accordant.emit.code.routines import functions
from accordant.emit.data import durable_lists, types, values
from accordant.emit.data.durable_sets import HELPER as SETS_HELPER
from accordant.emit.data.durable_sets import NESTED_ORDER_HELPER, order_helper
from accordant.emit.data.opaque import HELPER as OPAQUE_HELPER
from accordant.emit.data.opaque import check_opaques
from accordant.emit.data.type_table import type_table
from accordant.emit.identity import spec_hash
from accordant.emit.interface import driver, shared_constants, upgrades
from accordant.emit.interface.adapters import adapters, operation_classes
from accordant.emit.interface.assumptions import assumptions
from accordant.emit.interface.constants import broken_assumptions
from accordant.emit.interface.exports import exports
from accordant.emit.interface.prelude import KEYED_PRELUDE, PRELUDE
from accordant.emit.interface.proof_header import assumed_text, claims, claims_text, proof_text
from accordant.emit.outlines import without_proof_outline
from accordant.emit.python.limits import within_limits
from accordant.emit.python.lint import compares_again, unconventional
from accordant.emit.python.names import RARE_BUILTINS
from accordant.emit.python.text import (
    WIDTH,
    cleaned,
    comment,
    comments,
    declared_at,
    docstring,
    has_doc,
    literal,
)
from accordant.emit.scopes import build_names, events, hidden_events
from accordant.typecheck.code.questions import answer_keys
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import (
    BoolType,
    EnumType,
    IntType,
    ListType,
    MapType,
    OpaqueType,
    OptionType,
    OrderedType,
    QuorumType,
    RecordType,
    RoleType,
    SetType,
    TupleType,
    Type,
    UnionType,
)

_IMPORTS = {
    "collections.abc": ("Hashable", "Iterable", "Mapping"),
    "dataclasses": ("KW_ONLY", "dataclass"),
    "typing": ("ClassVar", "Final", "NamedTuple", "Never", "TypeAlias", "cast"),
    "warnings": (),
}
_PRIVATE_IMPORTS = {
    "collections.abc": ("Awaitable", "Callable", "Sequence"),
    "dataclasses": ("field",),
    "typing": ("Any", "Protocol", "TypeVar", "no_type_check"),
    "warnings": ("warn",),
}
"""Imported with a leading underscore, so that a spec may use these names."""

_CALLS = "# --- calls to services: what a driver passes between the nodes; see `CALLS` ---"
_LATE = "# --- late effects: only for a driver whose steps are checked against the model ---"

MODULE_FORMAT = 2
"""Raise it, with `FORMAT` in the runtime's contract.py, if older runtimes must refuse modules.

Format 2 adds `CLOCK_SKEW`. A module without that keeps format 1.
"""

_WORD = re.compile(r'''"""[\s\S]*?"""|"(?:\\.|[^"\\\n])*"|'(?:\\.|[^'\\\n])*'|#.*|(\w+)''')
"""A word of a module; strings and comments are found as well, without one."""


@within_limits
def emit(
    protocol: checked.Protocol,
    *,
    spec_path: str,
    proved: bool,
    model_checked: tuple[str, ...] = (),
    upgrades: Sequence[upgrades.Previous] = (),
    validation: str = "",
    budgets: Mapping[str, str] = {},
    assumed: Sequence[str] = (),
    left_open: tuple[str, ...] = (),
) -> str:
    """Return the Python module for a protocol.

    `spec_path` is the path of the spec relative to the module's directory, with `/`; it and
    `proved` are stated in the header. So are the `linearizable` claims that were only
    `model_checked`, the claims that are `left_open`, the `budgets` of liveness
    claims, what is `assumed`, the earlier versions that the module `upgrades` from, and the
    statement on its translation `validation`.
    """

    def text(builtins: frozenset[str]) -> str:
        return ModuleWriter(
            protocol,
            spec_path,
            proved,
            model_checked,
            upgrades,
            validation,
            budgets,
            assumed,
            builtins,
            left_open,
        ).write()

    # Only the finished text says which builtins the helpers and the migrations use. A function such
    # as `hash` yields its name at first, and gets it back if nothing else needs it.
    cautious = text(RARE_BUILTINS)
    words = set(_WORD.findall(cautious))
    unused = RARE_BUILTINS - words
    module = text(RARE_BUILTINS & words) if any(f"{n}_" in words for n in unused) else cautious
    return format_string("module.py", module, FormatOptions("py315", WIDTH))


class ModuleWriter:
    """Writes one module."""

    def __init__(
        self,
        protocol: checked.Protocol,
        spec_path: str,
        proved: bool,
        model_checked: tuple[str, ...] = (),
        previous: Sequence[upgrades.Previous] = (),
        validation: str = "",
        budgets: Mapping[str, str] = {},
        assumed: Sequence[str] = (),
        builtins: frozenset[str] = RARE_BUILTINS,
        left_open: tuple[str, ...] = (),
    ) -> None:
        self.left_open = left_open
        self.assumed = assumed
        self.budgets = budgets
        self.validation = validation
        self.previous = previous
        self.claimed = protocol
        self.protocol = without_proof_outline(protocol)
        self.spec_path = spec_path
        self.proved = proved
        self.model_checked = model_checked
        self.names = build_names(protocol, builtins)
        self.place = PurePosixPath(spec_path).name
        self.docs = dict(protocol.docs)
        keyed = (keys for role in protocol.roles for keys in answer_keys(role).values())
        self.keys = {key: name for keys in keyed for name, key in keys.items()}
        self.own_keys = {key: name for key, name in self.keys.items() if key != name}

    def write(self) -> str:
        """Return the text, with each statement on one line."""
        has_skew = self.protocol.clocks is not None and self.protocol.clocks.skew is not None
        body = [
            *self.constants(),
            "# The version of the contract with the runtime.",
            f"_FORMAT: Final = {MODULE_FORMAT if has_skew else 1}",
            "",
            *self.claims(),
            *(KEYED_PRELUDE if self.keys else PRELUDE).rstrip("\n").split("\n"),
            *self.types(),
            *self.signatures(),
            *self.cluster(),
            *self.answers(),
            *functions(self.protocol, self.names, self.place),
        ]
        for role in self.protocol.roles:
            writer = RoleWriter(self.protocol, role, self.names, self.place)
            body += ["", "", *writer.write()]
        body += broken_assumptions(self.protocol, self.names, self.place)
        body += operation_classes(self.protocol, self.names)
        body += adapters(self.protocol, self.names, self.free) + self.calls()
        tables = ["", "", *self.tables(), *self.versions()]
        body += self.helpers(set(_WORD.findall("\n".join(body + tables)))) + tables
        text = "\n".join(body) + "\n"
        versions = self.protocol, *(previous.protocol for previous in self.previous)
        head = [
            *self.header(),
            "",
            *self.pragmas(text),
            *_imports(text, any(protocol.constants for protocol in versions)),
            "",
            *exports(self.protocol, self.names, body),
            "",
        ]
        return "\n".join(head) + "\n" + text

    def versions(self) -> list[str]:
        """Return the earlier versions, the migrations from them, and the table of both."""
        if not self.previous:
            return []
        lines = ["", "", "# --- earlier versions ---", ""]
        for previous in self.previous:
            old = ModuleWriter(previous.protocol, Path(previous.protocol.source.path).name, False)
            doc = f"Define the types and tables of {old.place}, and its roles without handlers."
            lines += upgrades.namespace(f"_version_{previous.suffix}", doc, old.declarations())
            if previous.migration is not None:
                body = ModuleWriter(previous.migration, self.spec_path, False).declarations(True)
                doc = f"Define the migration from {old.place}, over the variables of both versions."
                lines += upgrades.namespace(f"_migration_{previous.suffix}", doc, body)
        return [*lines, "", "", *upgrades.table(self.free("UPGRADES"), self.previous)]

    def declarations(self, handlers: bool = False) -> list[str]:
        """Return what the module defines beyond the prelude; requests' `handlers` on demand."""
        lines = [*([] if handlers else self.constants()), *self.types(), *self.signatures()]
        lines += self.calls() + self.cluster()
        for role in self.protocol.roles:
            writer = RoleWriter(self.protocol, role, self.names, self.place)
            lines += ["", *(writer.write(events=False) if handlers else writer.state())]
        lines += [] if handlers else broken_assumptions(self.protocol, self.names, self.place)
        given = self.names.module.given.items()
        called = {name for key, name in given if isinstance(key, tuple) and key[0] == "function"}
        if not called.isdisjoint(_WORD.findall("\n".join(lines))):
            lines += functions(self.protocol, self.names, self.place)
        return [*lines, "", *self.tables()]

    def free(self, name: str) -> str:
        """Return the name of a table. It yields to the spec's classes, which stored data names."""
        return self.free(f"{name}_") if name in self.names.globals else name

    def helpers(self, used: set[str]) -> list[str]:
        """Return the helpers among the `used` words, and those that they use."""
        helpers = {"_DurableSets": SETS_HELPER, "_check_opaque": OPAQUE_HELPER}
        helpers |= shared_constants.HELPERS | durable_lists.HELPERS | values.HELPERS
        order = order_helper(self.protocol)
        if order or "_order" in used:  # a migration may need it where no handler does
            order = order or NESTED_ORDER_HELPER
            helpers = {name: h.replace("key=repr", "key=_order") for name, h in helpers.items()}
            helpers["_order"] = order
        lines: list[str] = []
        for name, helper in helpers.items():
            if name in used:
                lines += ["", "", *helper.splitlines()]
                used = used.union(_WORD.findall(helper))
        variables = [f'{name} = _TypeVar("{name}")' for name in ("_K", "_V") if name in used]
        return ["", "", *variables, *lines] if variables else lines

    def header(self) -> list[str]:
        """Return the module's docstring."""
        doc = cleaned(self.protocol.doc or "")
        title = self.protocol.name if not doc else f"{self.protocol.name}: {doc}"
        proof = "NO (built with --unproved)"
        if self.proved:
            proof = proof_text(self.claimed, self.model_checked, self.budgets, self.left_open)
        origin = f"Generated by accordant from {self.place}; do not edit. Proved: {proof}."
        origin += claims_text(self.claimed)
        origin += "".join(f"\n{upgrades.summary(previous)}" for previous in self.previous)
        origin += f"\n{self.validation}" if self.validation else ""
        needs = driver.requirements(self.protocol, self.names) + assumed_text(self.assumed)
        return docstring(f"{title}\n\n{needs}{origin}")

    def pragmas(self, text: str) -> list[str]:
        """Return what the linters are told, where a spec is allowed more than they are."""
        lines: list[str] = []
        if any(compares_again(h) for role in self.protocol.roles for h in role.handlers):
            lines.append("# A spec may compare what is known already; the type checker objects.")
            lines.append('# mypy: disable-error-code="comparison-overlap"')
        if unconventional(self.protocol, self.names):
            lines.append("# Names are as the spec has them.")
            lines.append("# ruff: noqa: E741, N801, N802, N803, N806, N815")
        if self.previous:
            lines += [
                "# Earlier versions are defined inside functions.",
                "# ruff: noqa: E501, N806",
            ]
        driven = self.protocol.tasks or any(role.service for role in self.protocol.roles)
        if driven and ("if not choices" in text or "assert False" in text):
            lines.append("# A `pick` that can't be refused asserts that it has a candidate.")
            lines.append("# ruff: noqa: B011, PT015, RET501")
        if "def _defined(" in text or "_index.find(" in text:
            lines += ["# Each lambda is called at once.", "# ruff: noqa: B023"]
        return [*lines, ""] if lines else []

    def constants(self) -> list[str]:
        """Return what the module says of itself."""
        current, legacy = spec_hash(self.protocol), upgrades.legacy_hash(self.protocol)
        return [
            f"PROTOCOL: Final = {literal(self.protocol.name)}",
            "# Relative to the directory of this file.",
            f"SPEC: Final = {literal(self.spec_path)}",
            "# Of the checked program, without ghosts, properties, local names and timing.",
            f'SPEC_SHA256: Final = "{current}"',
            "# Identifies the same spec in the data and traces that older modules wrote.",
            f'LEGACY_SHA256: Final = "{legacy}"',
            f"PROVED: Final = {self.proved and claims(self.claimed, self.model_checked)}",
        ]

    def claims(self) -> list[str]:
        """Return the docstrings of the claims and assumptions, as comments. Lemmas are left out."""
        lines: list[str] = []
        for one in self.claimed.properties:
            if has_doc(one.doc) and one.kind not in ("invariant", "fact"):
                lines += [*self.above(one.span, one.doc), ""]
        return ["# --- what the spec says of its claims ---", "", *lines] if lines else []

    def above(self, span: Span, doc: str | None = None) -> list[str]:
        """Return the comment above a declaration: its line in the spec, and documentation."""
        place = comment(declared_at(span, self.protocol.source, self.place))
        return [place, *(comments(doc) if doc is not None and has_doc(doc) else [])]

    # --- types ---

    def types(self) -> list[str]:
        """Return the types of the spec."""
        lines = self.identities()
        for opaque in self.protocol.opaques:
            lines += ["", *self.above(opaque.span, self.docs.get(opaque.name))]
            lines.append(f"{self.names.type(opaque)}: TypeAlias = Hashable")
        for ordered in self.protocol.ordereds:
            lines += ["", *([] if ordered.counts else [""]), *self.ordered(ordered)]
        for enum in self.protocol.enums:
            doc = self.docs.get(enum.name) or f"The values of {enum.name}."
            class_ = self.names.type(enum)
            lines += ["", "", *self.above(enum.span)]
            lines += self.enum(class_, enum.name, enum.members, doc)
        for role in self.protocol.roles:
            if role.states:
                members = tuple(state.name for state in role.states)
                doc = f"The states of a node of the role {role.type.name}."
                class_ = self.names.states(role.type)
                key = f"{role.type.name} states"
                lines += ["", "", *self.enum(class_, key, members, doc, role.states)]
        for record in self.protocol.records:
            doc = self.docs.get(record.name) or f"The record {record.name}."
            lines += self.dataclass(
                self.names.type(record),
                record.span,
                doc,
                record.fields,
                inner=True,
                owner=record.name,
            )
        for case, class_ in self.names.cases.items():
            unions = " and ".join(u.name for u in self.protocol.unions if case in u.cases)
            doc = f"The case {case.name} of {unions}."
            owner = f"{unions}.{case.name}"
            lines += self.dataclass(class_, case.span, doc, case.fields, inner=True, owner=owner)
        for index, union in enumerate(self.protocol.unions):
            cases = " | ".join(map(self.names.type, union.cases))
            lines += [
                "",
                *([] if index else [""]),
                *self.above(union.span, self.docs.get(union.name)),
            ]
            lines.append(f"{self.names.type(union)}: TypeAlias = {cases}")
        return ["", "", "# --- types ---", *lines] if lines else []

    def identities(self) -> list[str]:
        """Return the names for the identities of each role's nodes, if there are several roles."""
        roles = [role.type for role in self.protocol.roles]
        if len(roles) < 2:
            return []
        aliases = ([f"{self.names.identity(r)}: TypeAlias = NodeId"] for r in roles)
        return ["", "# The nodes of each role.", *(line for lines in aliases for line in lines)]

    def ordered(self, type_: OrderedType) -> list[str]:
        """Return the class of an ordered type and its least value."""
        owner = "" if type_.owner is None else f", each owned by a node of {type_.owner}"
        doc = self.docs.get(type_.name) or f"The values of {type_.name} in order{owner}."
        class_ = self.names.type(type_)
        if type_.counts:
            alias = f"{class_}: TypeAlias = int"
            zero = f"{self.names.zero(type_)}: Final[{class_}] = 0"
            comment_ = self.above(type_.span, self.docs.get(type_.name))
            return [*comment_, alias, zero]
        lines = [*self.above(type_.span), f"class {class_}(NamedTuple):"]
        lines += [*docstring(doc, "    "), "", "    number: int"]
        if type_.owner is not None:
            lines.append(f"    owner: {self.names.identity(type_.owner)}")
        zero = f"{class_}(0)" if type_.owner is None else f'{class_}(0, "")'
        return [*lines, "", "", f"{self.names.zero(type_)}: Final = {zero}"]

    def enum(
        self,
        class_: str,
        key: str,
        members: tuple[str, ...],
        doc: str,
        states: tuple[checked.State, ...] = (),
    ) -> list[str]:
        """Return an enum."""
        docs = {state.name: state.doc for state in states}
        lines = [f"class {class_}(enum.Enum):", *docstring(doc, "    "), ""]
        for member in members:
            member_doc = docs.get(member)
            if member_doc is not None and has_doc(member_doc):
                lines += comments(member_doc, "    ")
            lines.append(f"    {self.names.members[key][member]} = {literal(member)}")
        return lines

    def dataclass(
        self,
        class_: str,
        span: Span,
        doc: str,
        fields: Sequence[tuple[str, Type]],
        inner: bool = False,
        owner: str | None = None,
    ) -> list[str]:
        """Return a class of immutable values; `inner` ones occur inside other values.

        `owner` is its name in `Protocol.defaults`.
        """
        defaults = shared_constants.defaults(self.protocol, owner, self.names) if owner else {}
        required = max(
            (i for i, (name, _) in enumerate(fields) if name not in defaults), default=-1
        )
        lines = ["", "", *self.above(span), "@dataclass(frozen=True, slots=True)"]
        lines += [f"class {class_}:", *docstring(doc, "    ")]
        if fields:
            lines.append("")
        for index, (name, type_) in enumerate(fields):
            annotation = types.fixed(type_, self.names)
            if index > required:  # what a call needs may be defined further down
                value = defaults[name]
                late = "(" in value and value != "()"
                annotation += (
                    f" = _field(default_factory=lambda: {value})" if late else f" = {value}"
                )
            lines.append(f"    {self.names.field(class_, name)}: {annotation}")
        named = ((self.names.field(class_, name), type_) for name, type_ in fields)
        if conversions := values.conversions(named, self.names, inner):
            lines += ["", "    def __post_init__(self) -> None:"]
            lines += docstring("Make collections immutable, so that nothing aliases them.", " " * 8)
            lines += [f"        {statement}" for statement in conversions]
        return lines

    # --- messages and the like ---

    def signatures(self) -> list[str]:
        """Return the classes of messages, requests, outputs, timers and questions."""
        messages = [self.names.signature(message) for message in self.protocol.messages]
        hidden = hidden_events(self.protocol)
        questions = [self.names.question(question) for question in self.protocol.questions]
        timers = [timer for role in self.protocol.roles for timer in role.timers]
        lines = ["", "", "# --- messages ---"]
        for message in self.protocol.messages:
            lines += self.signature(self.names.signature(message), message, "message")
        lines += _union("Message", messages)
        lines += ["", "", "# --- what clients ask, what the application is told and asked ---"]
        for kind, declared in self.interface().items():
            for one in (one for one in declared if one.name not in hidden):
                lines += self.signature(self.names.signature(one), one, kind.lower())
            lines += [] if hidden else _union(kind, [*map(self.names.signature, declared)])
        for question in self.protocol.questions:
            lines += self.signature(self.names.question(question), question, "question")
        after_class = hidden and not questions and not lines[-1].startswith("# ---")
        lines += [""] * bool(after_class) + _union("Question", questions)
        lines += ["", "", "# --- timers ---"]
        for timer in timers:
            lines += self.signature(self.names.timer(timer), timer, f"{timer.role} timer")
        return lines + _union("Timer", [self.names.timer(timer) for timer in timers])

    def interface(self) -> dict[str, Sequence[checked.Request | checked.Output]]:
        """Return the requests and the outputs, by the names of their unions."""
        return {"Request": self.protocol.requests, "Output": self.protocol.outputs}

    def calls(self) -> list[str]:
        """Return the classes that only a driver needs, and the unions that have them."""
        declared = {one.name: one for some in self.interface().values() for one in some}
        sections: dict[str, dict[str, None]] = {}
        for call in self.protocol.calls:
            for kind, name in events(call).items():
                title = _LATE if kind in ("delayed", "lands") else _CALLS
                sections.setdefault(title, {})[name] = None
        for public in self.protocol.public:
            sections.setdefault(_CALLS, {}).update({public.request: None, public.returns: None})
        lines: list[str] = []
        for title, names in sections.items():
            lines += ["", "", title]
            for one in (declared[name] for name in names):
                lines += self.signature(self.names.signature(one), one, "event")
        for kind, some in self.interface().items() if sections else ():
            lines += _union(kind, [*map(self.names.signature, some)])
        return lines

    def signature(
        self,
        class_: str,
        declared: (
            checked.Message | checked.Request | checked.Output | checked.Question | checked.Timer
        ),
        kind: str,
    ) -> list[str]:
        """Return the class of something that has fields."""
        doc = declared.doc if declared.doc is not None and has_doc(declared.doc) else None
        fields = [(field.name, field.type) for field in declared.fields]
        span = declared.span
        owner = None if isinstance(declared, checked.Timer) else declared.name
        doc = doc or f"The {kind} {declared.name}."
        return self.dataclass(class_, span, doc, fields, owner=owner)

    def cluster(self) -> list[str]:
        """Return the class that says which nodes there are."""
        lines = ["", "", "# --- nodes ---", "", "", "@dataclass(frozen=True, slots=True)"]
        lines += ["class Cluster:"]
        doc = "Who there is: the nodes of each role"
        doc += ", and the protocol's parameters." if self.protocol.parameters else "."
        lines += docstring(doc, "    ")
        if self.protocol.roles or self.protocol.parameters:
            lines.append("")
        for role in self.protocol.roles:
            nodes = f"tuple[{self.names.identity(role.type)}, ...]"
            lines.append(f"    {self.names.nodes_of(role.type)}: {nodes}")
        for parameter in self.protocol.parameters:
            if parameter.doc is not None and has_doc(parameter.doc):
                lines += comments(parameter.doc, "    ")
            lines.append(f"    {self.names.parameter(parameter.name)}: int")
        lines += shared_constants.fields(self.protocol, self.names)
        lines += assumptions(self.protocol, self.names)
        lines += shared_constants.conversions(self.protocol, self.names)
        return lines + shared_constants.methods(self.protocol, self.names)

    def answers(self) -> list[str]:
        """Return a function for each question that takes its answer from those given."""
        lines: list[str] = []
        for question in self.protocol.questions:
            name, result = self.names.answer(question), types.fixed(question.result, self.names)
            plain, keyed = literal(question.name), question.name in self.own_keys.values()
            parameters = "answers: Answers" + f", key: str = {plain}" * keyed
            lines += ["", "", f"def {name}({parameters}) -> {result}:"]
            lines += docstring(f"Return the answer to {question.name}.", "    ")
            if keyed:
                warning = "one answer stands for several questions; key each by `Ask.key`"
                lines += ["    if key in answers:", "        answer = answers[key]", "    else:"]
                lines.append(f"        _warn({literal(warning)}, stacklevel=2)")
            lines.append(" " * (8 if keyed else 4) + f"answer = answers[{plain}]")
            lines.append(f"    if not {self.answer_test(question.result)}:")
            message = f"the answer to {question.name} must be of type {question.result}"
            lines.append(f"        raise TypeError({literal(message)})")
            checks = Lines()
            where = f"the answer to {question.name}"
            check_opaques(checks, self.names, question.result, "answer", where)
            lines += rendered(checks, 4)
            content = (
                question.result.content
                if isinstance(question.result, OptionType)
                else question.result
            )
            checked_already = isinstance(content, TupleType)
            value = values.accepted("answer", question.result, self.names)
            value = f"cast({result}, {value})" if checked_already else value
            lines.append(f"    return {value}")
        return lines

    def answer_test(self, type_: Type) -> str:
        """Return the test that an answer has the type of its question."""
        match type_:
            case BoolType():
                return "isinstance(answer, bool)"
            case IntType():
                return "(isinstance(answer, int) and not isinstance(answer, bool))"
            case OrderedType(counts=True):
                return "(isinstance(answer, int) and answer >= 0)"
            case EnumType() | OrderedType() | RecordType() | UnionType():
                return f"isinstance(answer, {self.names.type(type_)})"
            case OptionType(content=content):
                return f"(answer is None or {self.answer_test(content)})"
            case OpaqueType():
                return "isinstance(answer, Hashable)"
            case RoleType():
                return "isinstance(answer, str)"
            case TupleType(parts=parts):
                return f"(isinstance(answer, tuple) and len(answer) == {len(parts)})"
            case ListType():
                return "isinstance(answer, tuple | list)"
            case QuorumType() | SetType() | MapType():
                raise AssertionError(f"an answer can't be of type {type_}")
            case _:
                assert_never(type_)

    # --- tables ---

    def tables(self) -> list[str]:
        """Return the tables by which tools find everything under the spec's names."""
        protocol, names = self.protocol, self.names
        roles = protocol.roles
        cluster = {role.type.name: literal(names.nodes_of(role.type)) for role in roles}
        cluster |= {p.name: literal(names.parameter(p.name)) for p in protocol.parameters}
        tables: list[tuple[str, str, Iterable[tuple[str, str]]]] = [
            ("ROLES", "type", ((r.type.name, names.role(r.type)) for r in roles)),
            ("CLUSTER_FIELDS", "str", cluster.items()),
            ("MESSAGES", "type", ((m.name, names.signature(m)) for m in protocol.messages)),
            ("REQUESTS", "type", ((r.name, names.signature(r)) for r in protocol.requests)),
            ("OUTPUTS", "type", ((o.name, names.signature(o)) for o in protocol.outputs)),
            ("QUESTIONS", "type", ((q.name, names.question(q)) for q in protocol.questions)),
            (
                "ANSWERS",
                "str",
                ((q.name, literal(types.fixed(q.result, names))) for q in protocol.questions),
            ),
            ("ENUMS", "type", ((e.name, names.type(e)) for e in protocol.enums)),
            ("RECORDS", "type", ((r.name, names.type(r)) for r in protocol.records)),
            ("ORDEREDS", "object", ((o.name, names.zero(o)) for o in protocol.ordereds)),
        ]
        if self.own_keys:
            keys = ((key, literal(name)) for key, name in self.own_keys.items())
            tables.append((self.free("ANSWER_KEYS"), "str", keys))
        lines = [
            "# --- tables by the names of the spec, for tools that drive or check any protocol ---"
        ]
        lines.append("")
        for name, value_type, entries in tables:
            pairs = ", ".join(f"{literal(key)}: {value}" for key, value in entries)
            lines.append(f"{name}: Final[Mapping[str, {value_type}]] = {{{pairs}}}")
        timers = ", ".join(
            f"({literal(timer.role.name)}, {literal(timer.name)}): {names.timer(timer)}"
            for role in roles
            for timer in role.timers
        )
        lines.append(f"TIMERS: Final[Mapping[tuple[str, str], type]] = {{{timers}}}")
        lines += _name_set("SINGLE", [r.type.name for r in roles if r.single])
        lines += _name_set("NEVER_CRASHES", [r.type.name for r in roles if r.never_crashes])
        if any(role.stops for role in roles):
            lines += _name_set("STOPS", [r.type.name for r in roles if r.stops])
        lost = given_up(self.protocol)
        lines += _name_set("GIVEN_UP", [r.type.name for r in roles if r.type in lost])
        pausing = [r.type.name for r in roles if durability(self.protocol, r).whole]
        if pausing:
            lines += _name_set("PAUSES", pausing)
        if volatile := [output.name for output in protocol.outputs if output.volatile]:
            lines += _name_set("VOLATILE_OUTPUTS", volatile)
        lines += self.traffic() + driver.tables(protocol, names) + type_table(protocol, names)
        return [*lines, *self.defaults(), *(self.faults() if protocol.byzantine else [])]

    def defaults(self) -> list[str]:
        """Return the table of the fields' defaults, if there are any."""
        protocol, names = self.protocol, self.names
        signatures: tuple[checked.Message | checked.Request | checked.Output, ...]
        signatures = (*protocol.messages, *protocol.requests, *protocol.outputs)
        classes = {one.name: names.signature(one) for one in signatures}
        classes |= {record.name: names.type(record) for record in protocol.records}
        classes |= {f"{u.name}.{c.name}": names.type(c) for u in protocol.unions for c in u.cases}
        entries = []
        for owner, class_ in classes.items():
            if found := shared_constants.defaults(protocol, owner, names):
                pairs = (f"{literal(names.field(class_, n))}: {v}" for n, v in found.items())
                entries.append(f"{literal(class_)}: {{{', '.join(pairs)}}}")
        head = f"{self.free('DEFAULTS')}: Final[Mapping[str, Mapping[str, object]]]"
        return [f"{head} = {{{', '.join(entries)}}}"] if entries else []

    def traffic(self) -> list[str]:
        """Return which messages the nodes of each role send, and to which roles."""
        pairs = []
        for role in self.protocol.roles:
            ways = ", ".join(
                f"({literal(message.name)}, {literal(channel.receiver.name)})"
                for message in self.protocol.messages
                for channel in message.ways(role.type)
            )
            sent = f"frozenset({{{ways}}})" if ways else "frozenset()"
            pairs.append(f"{literal(role.type.name)}: {sent}")
        table = f"{{{', '.join(pairs)}}}"
        return [f"SENDS: Final[Mapping[str, frozenset[tuple[str, str]]]] = {table}"]

    def faults(self) -> list[str]:
        """Return what faulty nodes can send to which roles, and how many of them there may be."""
        pairs, limits = [], []
        for byzantine in self.protocol.byzantine:
            name = literal(byzantine.role.name)
            if any(message.ways(byzantine.role) for message in self.protocol.messages):
                pairs.append(f"{name}: SENDS[{name}]")
            writer = Expressions(self.names, byzantine.role, {}, {}, cluster="cluster")
            limits.append(f"{name}: {writer.threshold(byzantine.limit, '').text}")
        table = f"{{{', '.join(pairs)}}}"
        return [
            f"FORGEABLE: Final[Mapping[str, frozenset[tuple[str, str]]]] = {table}",
            "",
            "",
            "def most_faulty(cluster: Cluster) -> Mapping[str, int]:",
            *docstring("Return how many nodes of a role may be Byzantine.", "    "),
            f"    return {{{', '.join(limits)}}}",
        ]


def _name_set(name: str, members: list[str]) -> list[str]:
    content = f"{{{', '.join(map(literal, members))}}}" if members else ""
    return [f"{name}: Final[frozenset[str]] = frozenset({content})"]


def _union(name: str, members: list[str]) -> list[str]:
    lines = ["", ""] if members else [""]
    return [*lines, f"{name}: TypeAlias = {' | '.join(members) or 'Never'}"]


def _imports(text: str, keywords: bool) -> Iterator[str]:
    """Yield the imports of what a module uses; without `keywords`, `KW_ONLY` is a spec's name."""
    used = set(_WORD.findall(text)) - (set() if keywords else {"KW_ONLY"})
    yield "from __future__ import annotations"  # the validator says why it needs that
    yield ""
    if "enum" in used:
        yield "import enum"
    for module, candidates in _IMPORTS.items():
        imported = [name for name in candidates if name in used]
        lines = [", ".join(imported)] if imported else []
        lines += [f"{name} as _{name}" for name in _PRIVATE_IMPORTS[module] if f"_{name}" in used]
        yield from (f"from {module} import {line}" for line in sorted(lines))
