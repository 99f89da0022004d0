"""What a spec's global names stand for, with types: the table that the checkers look things up in.

It is filled in stages by `protocol`, each of which needs the one before: types, then messages
and the like, then variables, then definitions.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import count

from accordant.diagnostics import Code, Diagnostic, Diagnostics, Label, Severity, Span
from accordant.syntax import tree
from accordant.typecheck.environment.channels import Traffic
from accordant.typecheck.mode import Mode
from accordant.typecheck.names.bindings import Scope
from accordant.typecheck.names.declarations import Declarations, Routine, kind_of
from accordant.typecheck.names.resolve import Types
from accordant.typecheck.names.suggestions import suggest_or_list
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import RoleType, Type


@dataclass(slots=True)
class Symbols:
    """The global names of a spec.

    `senders` are the roles that send each message. `channels_known` is false while the
    channels are still being collected; nothing that depends on them is reported then.
    `definition` checks a definition on its first use, and `routine` a function or procedure.
    `ghosts` has all variables that belong to no node, including the shared constants that are used
    by name; `constants` has all shared constants, including functions.
    """

    declarations: Declarations
    types: Types
    diagnostics: Diagnostics
    channels_known: bool
    senders: dict[str, list[str]]
    traffic: Traffic = field(default_factory=Traffic)
    shares_handlers: bool = False  # whether a handler is copied for the roles that send to it
    lacks_ghost: bool = False  # whether a formula has named a ghost that tasks may add later
    messages: dict[str, checked.Message] = field(default_factory=dict)
    requests: dict[str, checked.Request] = field(default_factory=dict)
    outputs: dict[str, checked.Output] = field(default_factory=dict)
    questions: dict[str, checked.Question] = field(default_factory=dict)
    timers: dict[str, dict[str, checked.Timer]] = field(default_factory=dict)
    variables: dict[str, dict[str, checked.Variable]] = field(default_factory=dict)
    ghosts: dict[str, checked.Variable] = field(default_factory=dict)
    constants: dict[str, checked.Variable] = field(default_factory=dict)
    groups: dict[str, Type] = field(default_factory=dict)  # of each `service … by Group`
    claims: list[checked.Linearizable] = field(default_factory=list)
    states: dict[str, dict[str, checked.State]] = field(default_factory=dict)
    definition: Callable[[tree.DefinitionDeclaration, Span], checked.Definition | None] = field(
        default=lambda _declaration, _use: None
    )
    routine: Callable[
        [Routine, RoleType | None, Span], checked.Function | checked.Procedure | None
    ] = field(default=lambda _declaration, _role, _use: None)
    default: Callable[[tree.Parameter], checked.Expression | None] = field(default=lambda _: None)
    # In a migration, what `old(e)` means; in an `upgrade invariant`, the variable for `upgraded`.
    earlier: Callable[[Scope, Mode, tree.Expression], checked.Expression] | None = None
    upgraded: str | None = None
    # What `tasks` adds: the questions for `fresh`, the tasks, and the calls with their requests.
    tasks: tuple[checked.Task, ...] = ()
    drawn: dict[str, checked.Question] = field(default_factory=dict)
    calls: list[checked.CallSite] = field(default_factory=list)
    call_requests: dict[str, checked.Request] = field(default_factory=dict)
    numbers: count[int] = field(default_factory=lambda: count(1))
    warnings: dict[str, Diagnostic] = field(default_factory=dict)
    _known_everywhere: dict[str, tuple[Span, str]] | None = None

    @property
    def is_provisional(self) -> bool:
        """Whether what has been checked so far depends on something that only a later pass knows.

        That is either the channels of a message, or a variable that the rewrite of tasks adds. The
        names of these have dots, as in `n.Pay.awaits`, so only `tasks/formulas.py` looks them up.
        """
        return not self.channels_known and (bool(self.messages) or self.lacks_ghost)

    def warn(self, code: Code, message: str, span: Span, help_: str) -> None:
        """Hold a warning until the end: a tentative check takes any diagnostic for a failure."""
        self.warnings[f"{span} {code}"] = Diagnostic(
            code, message, span, help_, (), Severity.WARNING
        )

    def scope(self, role: RoleType | None) -> Scope:
        """Return an empty scope in a handler of `role`, or in a property."""
        own = {} if role is None else self.variables.get(role.name, {})

        def outer(name: str) -> tuple[Span, str] | None:
            if role is not None and name in own:
                return own[name].span, f"a variable of {role.name}"
            return self._outer().get(name)

        return Scope(self.numbers, outer, self.declarations.uses)

    def _outer(self) -> dict[str, tuple[Span, str]]:
        """Return what is known everywhere, with its place and what it is."""
        if self._known_everywhere is None:
            outer: dict[str, tuple[Span, str]] = {}
            for name, enums in self.declarations.members.items():
                is_enum = isinstance(enums[0], tree.EnumDeclaration)
                noun = "a value of enum" if is_enum else "a case of"
                for member in enums[0].members:
                    if member.text == name:
                        outer[name] = (member.span, f"{noun} {enums[0].name.text}")
            for name, declaration in self.declarations.names.items():
                is_value = kind_of(declaration) != "a function"  # a call can't mean a local
                is_written = name != self.declarations.protocol.call_type
                if (
                    is_value
                    and is_written
                    and not isinstance(declaration, tree.SignatureDeclaration)
                ):
                    outer[name] = (declaration.name.span, f"{kind_of(declaration)}")
            self._known_everywhere = outer
        return self._known_everywhere

    def message(self, name: tree.Name) -> checked.Message | None:
        """Return the message called `name`; report it if there is none."""
        found = self.messages.get(name.text)
        self.declarations.note(name)
        if found is None:
            self._unknown(name, list(self.messages), "message", Code.UNKNOWN_MESSAGE)
        return found

    def request(self, name: tree.Name) -> checked.Request | None:
        """Return the request called `name`; report it if there is none."""
        found = self.requests.get(name.text)
        self.declarations.note(name)
        if found is None:
            self._unknown(name, list(self.requests), "request", Code.UNKNOWN_EVENT)
        return found

    def output(self, name: tree.Name) -> checked.Output | None:
        """Return the output called `name`; report it if there is none."""
        found = self.outputs.get(name.text)
        self.declarations.note(name)
        if found is None:
            self._unknown(name, list(self.outputs), "output", Code.UNKNOWN_EVENT)
        return found

    def question(self, name: tree.Name) -> checked.Question | None:
        """Return the question called `name`; report it if there is none."""
        found = self.questions.get(name.text)
        self.declarations.note(name)
        if found is None:
            self._unknown(name, list(self.questions), "question", Code.UNKNOWN_EVENT)
        return found

    def timer(self, role: RoleType, name: tree.Name) -> checked.Timer | None:
        """Return the timer of `role` called `name`; report it if there is none."""
        own = self.timers.get(role.name, {})
        if name.text in own:
            self.declarations.note_part(name, role.name, "timer")
            return own[name.text]
        self.declarations.uses.unknown(name, own)
        for other, timers in self.timers.items():
            if name.text in timers:
                self.diagnostics.error(
                    Code.UNKNOWN_TIMER,
                    f"`{name.text}` is a timer of {other}, not of {role.name}",
                    name.span,
                    labels=(Label(timers[name.text].span, "declared here"),),
                )
                return None
        self.diagnostics.error(
            Code.UNKNOWN_TIMER,
            f"{role.name} has no timer `{name.text}`",
            name.span,
            suggest_or_list(name.text, own, "timers")
            if own
            else f"declare it in the role: `timer {name.text}`",
        )
        return None

    def state(self, role: RoleType, name: tree.Name) -> str | None:
        """Return the name of a state of `role`; report it if there is none such."""
        own = self.states.get(role.name, {})
        if name.text in own:
            self.declarations.note_part(name, role.name, "state")
            return name.text
        self.declarations.uses.unknown(name, own)
        self.diagnostics.error(
            Code.UNKNOWN_STATE,
            f"{role.name} has no state `{name.text}`",
            name.span,
            suggest_or_list(name.text, own, "states")
            if own
            else f"only a node of a role that `stops` or has `on recover` can be {name.text}"
            if name.text in ("up", "down")
            else f"only a node of a role that has `on start` can be {name.text}"
            if name.text == "new"
            else f"no {role.name} is ever faulty; write `byzantine at most f of {role.name}`"
            if name.text in ("correct", "faulty")
            else f"{role.name} declares no states; write `state {name.text} (initial)` in it",
        )
        return None

    def is_phase(self, role: RoleType, word: str) -> bool:
        """Whether a word says of a node of `role` if it has started or crashed, and is no state.

        Where a role neither stops nor has a handler for `recover`, a crash is the restart as well.
        """
        declaration = self.declarations.names.get(role.name)
        own = self.states.get(role.name, {})
        if not isinstance(declaration, tree.RoleDeclaration):
            return False
        events = {handler.event.kind for handler in declaration.handlers}
        if "every" in events:
            events |= {"start"} if declaration.never_crashes else {"start", "recover"}
        if word == "new":
            return "start" in events and word not in own
        can_be_down = declaration.stops or "recover" in events
        return word in ("up", "down") and can_be_down and not {"up", "down"} & own.keys()

    def _unknown(self, name: tree.Name, known: list[str], noun: str, code: Code) -> None:
        declaration = self.declarations.names.get(name.text)
        self.declarations.uses.unknown(name, known)
        if declaration is None:
            word = "ask" if noun == "question" else noun
            self.diagnostics.error(
                code,
                f"there is no {noun} `{name.text}`",
                name.span,
                suggest_or_list(name.text, known, f"{noun}s")
                if known
                else f"this protocol declares no {noun}s; write `{word} {name.text}` at the "
                "top level",
            )
            return
        help_ = None
        article = "an" if noun == "output" else "a"
        if isinstance(declaration, tree.SignatureDeclaration):
            help_ = {
                "message": "messages are sent with `send`, `reply` and `broadcast`, "
                "and handled by `on M(…)`",
                "request": "requests come from clients, and are handled by `on request R(…)`",
                "output": "outputs are made with `output O(…)`",
                "ask": "questions are asked with `ask q(…)`",
            }[declaration.kind]
        self.diagnostics.error(
            code,
            f"`{name.text}` is {kind_of(declaration)}, not {article} {noun}",
            name.span,
            help_,
            (Label(declaration.name.span, "declared here"),),
        )
