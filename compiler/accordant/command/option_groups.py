"""The groups in which `--help` lists the options of each long command."""

from typing import Final

from accordant_common.command_line.groups import COMMON
from accordant_runtime.node_command.options import GROUPS as _NODE

_SHARED: Final = {
    "upgrades": "--from --mode",
    "cores and cache": "--jobs --workers --cache --no-cache",
    "reports": "--json --report --junit --sarif --annotations --no-annotations",
}
_MODEL_CHECKING: Final = "--size --liveness-states"

_OWN: Final = {
    "verify": {
        COMMON: "--quick --only --details --timeout",
        "counterexamples": f"--search --counterexamples {_MODEL_CHECKING} --save-executions --itf",
        "proofs": (
            "--no-infer --infer-time --seed --profile --save-outlines --save-proof --recheck "
            "--certificate"
        ),
    },
    "build": {
        COMMON: "--output --dry-run --leave-open --unproved --timeout",
        "model checking": _MODEL_CHECKING,
    },
    "simulate": {
        COMMON: "--nodes --seeds --steps --first-seed --replay --save --timeout",
        "the simulated cluster": "--constants --faults --call-time",
        "properties": "--evaluate --safety-only --on-demand --spec",
        "testing your own code": (
            "--play --play-timeout --allow-omissions --large-integers --maelstrom --duration"
        ),
    },
    "explore": {
        COMMON: "--size --timeout --resume",
        "the search": "--memory --no-symmetry --seed",
        "counterexamples": "--save-executions --itf",
    },
    "coverage": {COMMON: "--strict --search --timeout"},
    "infer": {COMMON: "--write --timeout --seed"},
    "validate": {COMMON: "--spec --timeout"},
    "check-proof": {COMMON: "--spec --smtlib --timeout"},
    "audit": {COMMON: "--parameters --constants --no-pauses --timeout"},
    "check-trace": {
        COMMON: "--spec --timeout",
        "traces of Accordant's nodes": "--module --properties --safety-only --service",
        "logs of other programs": (
            "--map --nodes --logged --optional --unsynced --mid-run --constants --search"
        ),
    },
    "check-history": {
        COMMON: "--model --spec --object --initial --independent --save",
        "limits": "--search --timeout",
    },
    "check-adapter": {
        COMMON: "--relay --rounds --seed --schedule --timeout",
        "the calls": "--callers --processes --nodes --constants",
        "limits": "--stall --call-timeout --search",
    },
    "torture": {
        COMMON: "--seconds --nodes --faults --seed --data --timeout",
        "the workload": "--workload --clients --rate",
        "the cluster": "--app --constants --service --tls --upgrade",
        "trace validation": "--spec --no-trace --validation-timeout",
    },
}

GROUPS: Final = {"node": _NODE} | {name: own | _SHARED for name, own in _OWN.items()}
"""For each command, the flags under each title."""
