"""Proof files that name random attempts, and hypotheses that an obligation may not use."""

import json
import tempfile
from pathlib import Path
from random import Random

from accordant.cache.hints import Hints, proof_file
from accordant.prove.obligations.generation import Obligations
from accordant.prove.solvers.attempts import MEDIUM, TABLES
from accordant.prove.solving.replay import LIGHT, key_for

_ROWS = sorted({row.name for rows in TABLES.values() for row in rows if row.budget <= MEDIUM})
_ATTEMPTS = (*_ROWS, *(f"without maps, {row}" for row in _ROWS[::4]), *[*LIGHT] * 10)


def wrong_hints(work: Obligations, seed: int) -> Hints:
    random = Random(seed)
    names = {*(goal.obligation.name for goal in work.goals), *(one.name for one in work.axioms)}
    names |= {fact.name for fact in work.model.facts}

    def hint():
        share = random.choice((0.5, 1.0))
        uses = [name for name in sorted(names) if random.random() <= share]
        return {"by": random.choice(_ATTEMPTS), "uses": uses}

    lines = (json.dumps(["spec", *key_for(work, goal.obligation), hint()]) for goal in work.goals)
    with tempfile.TemporaryDirectory() as directory:
        spec = Path(directory, "fuzz.accord")
        proof_file(spec).write_text("\n".join(lines))
        return Hints.of(spec, None, is_saved=False)
