"""Look for false proofs about links, fair requests, time, calls and earlier claims:

    python -m tests.fuzz.liveness_edits FIRST COUNT

A seed edits one of the proved specs of `test_assumptions.py` at random, and keeps its proof. If
that still holds and the model checker refutes the claim, this is a finding, and the exit code is 1.
"""

import re
import traceback
from collections import Counter
from random import Random

from accordant.diagnostics import SpecError
from accordant.model.liveness_rule import reduced
from accordant.modelcheck.liveness.eventually import decide_eventually as decide
from msgspec.structs import replace

from tests.features.liveness_proofs.test_assumptions import TRUE
from tests.fuzz.cases import compiled
from tests.fuzz.command import as_command, reported, seed_parser
from tests.fuzz.liveness import holds_inductively
from tests.fuzz.opinions import Outcome

_STATES = 5000
_STATEMENT = r"(?m)(?:^ {8}|(?<=: ))((?:arm|send|reply|broadcast|await|\w+ [-+:]=) .*)$"
_LINKS = ("fifo", "at most once", "reliable", "fifo, reliable", "at most once, reliable")


def _edited(text: str, random: Random) -> str:
    """Return a spec with one change to its code or to the assumptions of a claim."""
    code, word, claims = text.partition("\neventually ")
    choice = random.choice
    statements = [*re.finditer(_STATEMENT, code)]
    timers, flags = re.findall(r"timer (\w+)", code), re.findall(r" (\w+): bool\n", code)
    extra = [found[1] for found in statements] + [f"disarm {timer}" for timer in timers]
    extra += [f"arm {timer}" for timer in timers] + [f"{flag} := not {flag}" for flag in flags]

    def swapped(pattern: str, new: str, within: str = code) -> str:
        places = [*re.finditer(pattern, within)]
        one = choice(places) if places else None
        return within[: one.start()] + one.expand(new) + within[one.end() :] if one else within

    match random.randrange(10):
        case 0:
            one = choice(statements)
            code = code[: one.start(1)] + choice(("pass", choice(extra))) + code[one.end(1) :]
        case 1:
            code = swapped(r"(?m)^( {8})\w.*[^:]\n", rf"\g<0>\1{choice(extra)}\n")
        case 2 | 3:
            code = swapped(r"(?m)^role .*\n", rf"\g<0>    on request Poke: {choice(extra)}\n")
            code = code.replace("\n", "\nrequest Poke\n", "request Poke\n" not in code)
        case 4:
            code = re.sub(r"network .*\n", "", code)
            code = code.replace("\n", f"\nnetwork {choice(_LINKS)}\n", 1)
        case 5:
            failure = choice(("", " stops", " never crashes"))
            code = swapped(r"(role \w+(?: single)?).*:", rf"\1{failure}:")
        case 6:
            low = choice((0, 10, 40, 150))
            code = swapped(r"(timer \w+).*", rf"\1 after {low} to {low + choice((0, 20, 200))}")
        case 7 if flags:
            test = choice(("assume", "require")) + choice((" ", " not ")) + choice(flags)
            code = swapped(r"(?m)^    on (?!start|recover).*:\n", rf"\g<0>        {test}\n")
        case 8:
            idle = choice((*timers, *re.findall(r"(?:role|service) (\w+)", code)))
            claims = re.sub(r"(?m)(\A|^eventually )(\w+)", rf"\1\2 without {idle}", claims)
        case _ if "when stable" in claims:
            claims = claims.replace(" when stable", "")
        case _:
            claims = re.sub(r"(?m)(\A|^eventually )(\w+)", r"\1\2 when stable", claims)
    return code + word + claims


def examine(seed: int) -> Outcome:
    """Return the outcome of a seed. Its `kind` has the prover's and the model checker's verdict."""
    random, outcome = Random(seed), Outcome(seed, "not proved")
    outcome.text = random.choice([*TRUE.values()])
    for _ in range(random.choice((1, 1, 2, 3))):
        outcome.text = _edited(outcome.text, random)
    try:
        model = compiled(outcome.text).model
        if all(holds_inductively(reduced(model, claim)) for claim in model.eventualities):
            claim, roles = replace(model.eventualities[-1], proof=()), model.role_sorts()
            sizes = {role.name: 1 + (seed % 5 == 0) for role, single in roles if not single}
            status = decide(model, claim, 600.0, None, _STATES, sizes).status
            outcome.kind = f"proved, {status}"
            outcome.findings += ["false proof"] * (status == "refuted")
    except SpecError:
        outcome.kind = "refused"
    except Exception:
        outcome.findings.append(f"internal error: {traceback.format_exc()}")
    return outcome


def main(arguments: list[str]) -> int:
    """Return the exit code."""
    given, counts = seed_parser(__doc__).parse_args(arguments), Counter[str]()
    for seed in range(given.first, given.first + given.count):
        outcome = examine(seed)
        counts.update({outcome.kind: 1, "findings": len(outcome.findings)})
        if outcome.findings:
            print(f"seed {seed}", outcome.text, *outcome.findings, sep="\n", flush=True)
    return reported(counts)


if __name__ == "__main__":
    as_command(main)
