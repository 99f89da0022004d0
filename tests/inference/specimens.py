"""A small spec that needs invariants, without them."""

import random
from collections.abc import Sequence
from pathlib import Path

from accordant.diagnostics import Source
from accordant.frontend import compile_source
from accordant.inference.language.atom import Atom
from accordant.inference.language.lemma import Lemma, Part
from accordant.inference.sampling import sizes
from accordant.model.system import Model
from accordant.model.term import Sort
from accordant.modelcheck.sizes.scope import Scope

REGISTRATION = """\
protocol Registration

opaque Handle

request Register(handle: Handle)

message Apply(handle: Handle)
message Granted(handle: Handle)

role Registrar single:
    durable owner: map Handle to option Applicant

    on Apply(handle) from applicant when owner[handle] is none:
        owner[handle] := some applicant
        reply Granted(handle)

    on Apply(handle) from applicant when owner[handle] = some applicant:
        reply Granted(handle)

role Applicant:
    durable handles: set Handle

    on request Register(handle):
        send Apply(handle) to Registrar

    on Granted(handle):
        handles += handle

safety one_owner:
    forall a, b: Applicant, h: Handle:
        h in a.handles and h in b.handles implies a = b
"""

GREEDY = REGISTRATION.replace("owner[handle] is none", "owner[handle] != some applicant", 1)
"""The same, but whoever asks gets the handle: no invariant can help."""

TICKETS = """\
protocol Tickets

ordered Time owned by Peer
message Ask(time: Time)
request Go

role Peer:
    durable highest: Time = zero
    on request Go:
        pick time in Time where time > highest and time.owner = self
        highest := time
        send Ask(time) to Book

role Book single:
    durable greatest: Time = zero
    on Ask(time) from peer when time > greatest: greatest := time

safety known:
    forall p: Peer: Book.greatest.owner = p implies Book.greatest <= p.highest
"""

ALARM = """\
protocol Alarm

request Press
message Ring

role Button single:
    durable pressed: bool
    on request Press:
        pressed := true
        broadcast Ring to Bell

role Bell:
    durable rung: bool
    on Ring: rung := true

safety only_if_pressed:
    forall b: Bell: b.rung implies Button.pressed
"""
"""No step leads back to where the button is not pressed."""

TOKEN = """\
protocol Token

ordered Epoch owned by Node

request Pass(target: Node)
message Grant(epoch: Epoch)

role Node:
    durable epoch: Epoch

    on request Pass(target) when epoch.owner = self and target != self:
        pick fresh in Epoch where fresh > epoch and fresh.owner = target
        epoch := fresh
        send Grant(fresh) to target

    on Grant(number) when number > epoch:
        epoch := number

safety one_holder:
    forall m, n: Node: m.epoch.owner = m and n.epoch.owner = n implies m = n
"""
"""In any finite number of nodes one has the greatest epoch. No proof can go through them all."""

ELECTION = """\
protocol Election

quorum Majority of Voter: 2 * size > total
fact majorities_meet: forall p, q: Majority: exists v: Voter: v in p and v in q

request Stand
message Ask
message Yes

role Candidate:
    votes: set Voter
    won: bool
    on request Stand: broadcast Ask to Voter
    on Yes from voter:
        votes += voter
        if votes includes Majority: won := true

role Voter:
    durable choice: option Candidate = none
    on Ask from candidate when choice is none or choice = some candidate:
        choice := some candidate
        reply Yes

invariant one_vote: forall v: Voter, c: Candidate: sent Yes from v to c implies v.choice = some c
invariant counted: forall v: Voter, c: Candidate: v in c.votes implies v.choice = some c
invariant enough:
    forall c: Candidate:
        c.won implies exists q: Majority: forall v: Voter: v in q implies v in c.votes
safety one_winner: forall a, b: Candidate: a.won and b.won implies a = b
"""


def registration(text: str = REGISTRATION) -> Model:
    """Return the model of the spec."""
    return compile_source(Source("registration.accord", text)).model


def smallest(model: Model) -> Scope:
    """Return the instance that a search for invariants begins with."""
    scope = sizes.first(model)
    assert scope is not None
    return scope


def written(folder: Path, text: str = REGISTRATION) -> Path:
    """Return the path of a file with the spec."""
    path = folder / "registration.accord"
    path.write_text(text, encoding="utf-8")
    return path


def random_lemmas(atoms: Sequence[Atom], count: int) -> list[Lemma]:
    """Return random lemmas, each of which denies that two atoms hold together."""
    rng = random.Random(7)
    found = []
    for _ in range(count):
        sorts: list[Sort] = []
        parts = []
        for atom in rng.sample([atom for atom in atoms if not atom.rigid], 2):
            row = []
            for formal in atom.formals:
                known = [i for i, sort in enumerate(sorts) if sort == formal.sort]
                if not known or rng.random() < 0.4:
                    known = [len(sorts)]
                    sorts.append(formal.sort)
                row.append(rng.choice(known))
            parts.append(Part(atom, tuple(row), rng.random() < 0.7))
        found.append(Lemma.numbered(sorts, parts))
    return found
