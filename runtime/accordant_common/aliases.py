"""Former import paths, which keep working: each is an alias of the module's present one.

`compiler` and `runtime` are former names of the two packages. They are common names, so no
installed file has them: `accordant_old_names.pth` has Python ask `find` when nothing else does.
"""

import sys
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType

from accordant_common.lazy import import_for

PACKAGES = {"compiler": "accordant", "runtime": "accordant_runtime"}

# From package to package, the modules that have moved: `name`, or `former=present`.
_MOVES = {
    ("accordant.infer", "accordant.inference"): (
        "find declaration lemma rivals=portfolio memory=lemma_cache quorum_facts keys"
    ),
    ("accordant.infer", "accordant.inference.atoms"): (
        "word=atom words=vocabulary quorum_words=quorums records=histories reports=quorum_reports "
        "members facts entailment"
    ),
    ("accordant.infer", "accordant.inference.sampling"): (
        "samples evidence columns table program sizes free_quorums sets"
    ),
    ("accordant.infer", "accordant.inference.search"): (
        "search=loop argument attempts breaks=cti steps=cti_solver explain "
        "guesses=candidates general=generalize looser=strengthen prices=costs instances "
        "origins=provenance proof=induction"
    ),
    ("accordant.infer", "accordant.modelcheck.bmc"): "transition",
    ("accordant.inference.search", "accordant.modelcheck.bmc"): "transition",
    ("accordant.infer", "accordant.inference.printing"): (
        "phrase=formulas plainly=implications meaning=grouping titles=names declare spec_names"
    ),
    ("accordant.inference.numeric", "accordant.prove"): "queries=session",
    ("accordant.explore", "accordant.modelcheck"): (
        "scope replay instance starts=initial_states assumed constants "
        "headroom=cutoff by_hand=interactive walks=random_walks elsewhere=trace_transfer search "
        "beside=background kinds=alternatives"
    ),
    ("accordant.explore", "accordant.modelcheck.bmc"): (
        "sat ground expansion=transition unrolling=symbolic_unrolling"
    ),
    ("accordant.explore", "accordant.model"): "relevant=slicing",
    ("accordant.modelcheck", "accordant.modelcheck"): "headroom=cutoff",
    ("accordant.modelcheck", "accordant.model"): "cone_of_influence=slicing",
    ("accordant.conformance", "accordant.model"): "slice=slicing",
    ("accordant.explore", "accordant.modelcheck.explicit"): (
        "every_state=exhaustive visit=breadth_first sweep=reachability shared=parallel sample"
    ),
    ("accordant.explore", "accordant.modelcheck.liveness"): (
        "eventual=eventually possible fairness livelock loops=fair_cycles picks state_graph "
        "steps=labelled survey=instances"
    ),
    ("accordant.explore", "accordant.modelcheck.scenarios"): (
        "scenarios=search scenario_model=model scenario_visit=native stages usage"
    ),
    ("accordant.finite", "accordant.finite"): (
        "speech=active_domain rivals=priority endless=unbounded"
    ),
    ("accordant.prove", "accordant.prove"): (
        "frugal=blocking hollow=vacuity chase=instantiation queries=session"
    ),
    ("accordant.syntax", "accordant.syntax"): "mend=recovery",
    ("accordant", "accordant"): "check=typecheck translation=validation",
    ("accordant.editor", "accordant.editor"): "glance=incremental",
    ("accordant.command", "accordant"): "front=frontend mistakes=errors interrupts limits=frontend",
    ("accordant.command", "accordant.api"): "recall=result_cache",
    ("accordant.command", "accordant.pipeline"): (
        "delays contradictions=delay_conflicts others=alternatives schedules "
        "searched=model_search executions=saved_executions overwriting write=spec_file modules "
        "replaying=replay members=constants"
    ),
    ("accordant.command", "accordant.pipeline.proof.stages"): "found=of_spec",
    ("accordant.pipeline", "accordant.pipeline.proof.stages"): "lemmas=of_spec",
    ("accordant.command", "accordant.pytest_plugin"): (
        "fixtures bodies=runners collected=collection"
    ),
    ("accordant.command", "accordant.report.text"): (
        "report=verify instances profile_text=obligations undecided=obligations"
    ),
    ("accordant.command", "accordant.describe"): (
        "report_data=verify trace_places=deviations diary=step_log"
    ),
    ("accordant.api", "accordant.api"): (
        "verify=functions infer=functions explore=functions build=functions validate=functions "
        "simulate=functions check_proof=functions check_trace=functions check_log=functions "
        "result=results verdicts=results replay=results"
    ),
    ("accordant.command", "accordant.report.ci"): (
        "outcomes=verify outcomes_of_runs=runs outcomes_of_torture=torture"
    ),
    ("accordant.command", "accordant.report.html"): (
        "page_file=file verify_page=verify run_pages=runs trace_pages=torture"
    ),
    ("accordant.tell", "accordant.report.text"): "sequence=sequence_diagram",
    ("accordant.tell", "accordant.describe"): "narrate=executions picture=states scenario",
    ("accordant.formats", "accordant.report.ci"): "annotations junit outcome sarif",
    ("accordant.page", "accordant.report.html"): "document executions write",
    ("accordant_runtime", "accordant_runtime.simulation"): (
        "byzantine faults mishaps=fault_injection network observer record "
        "replay shrink simulator transcript virtual=world workload"
    ),
    ("accordant_runtime", "accordant"): "checking=conformance",
    ("accordant_runtime", "accordant.testing"): (
        "campaign playing=model_based testing=state_machine"
    ),
    ("accordant_runtime.simulation", "accordant.testing"): "campaign testing=state_machine",
    ("accordant_runtime.cluster", "accordant.testing"): "torture",
    ("accordant_runtime", "accordant_common"): "texts=text_files processes old_names=aliases",
    ("accordant_runtime.host", "accordant_runtime.raft"): "administration",
    ("accordant_runtime.kv", "accordant_runtime.replicated"): (
        "batch clock disk expirations pace parts=snapshot_files slices submissions waiting"
    ),
    ("accordant_runtime.crew", "accordant_common.workers"): (
        "share=pool bench=processes guest=dask_worker machines=dask_cluster local identity worker"
    ),
}
MOVED = {
    f"{former}.{entry.partition('=')[0]}": f"{present}.{entry.rpartition('=')[2]}"
    for (former, present), entries in _MOVES.items()
    for entry in entries.split()
}
_DISSOLVED = {
    "accordant.infer": "accordant.inference",
    "accordant.explore": "accordant.modelcheck",
    "accordant.tell": "accordant.report.text",
    "accordant.formats": "accordant.report.ci",
    "accordant.page": "accordant.report.html",
    "accordant_runtime.crew": "accordant_common.workers",
}


class _FormerPackage(ModuleType):
    """A package whose modules have all moved."""

    def __call__(self, *arguments: object, **options: object) -> object:
        """Importing `accordant.infer` or `accordant.explore` must not hide those functions."""
        parent, _, name = self.__name__.rpartition(".")
        present = import_module(f"{parent}.api.functions")
        return getattr(present, name)(*arguments, **options)


class _Alias:
    """A loader that provides an existing module under another name."""

    def __init__(self, present: str) -> None:
        self._present = present

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        module = import_for(spec.name, self._present)
        if spec.name in _DISSOLVED:
            former = _FormerPackage(spec.name)
            vars(former).update({k: v for k, v in vars(module).items() if k.isupper()}, __path__=[])
            former.__spec__ = spec
            module = former
        self._spec = module.__spec__
        return module

    def exec_module(self, module: ModuleType) -> None:
        module.__spec__ = self._spec  # the import system has replaced it by that of the alias


class _Finder:
    """Asked before Python's own finders, which would load a module a second time."""

    @staticmethod
    def find_spec(name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        if present := MOVED.get(name) or _DISSOLVED.get(name):
            return _alias(name, present)
        parent, _, last = name.rpartition(".")
        package = getattr(sys.modules.get(parent), "__name__", parent)
        if package == parent:
            return None
        if name.partition(".")[0] in PACKAGES:
            return find(name)
        moved = package.partition(".")[0] in PACKAGES.values()  # with all of its modules
        return _existing(name, f"{package}.{last}") if moved else None


def install() -> None:
    """Make the former paths importable."""
    finders: list[object] = list(sys.meta_path)
    if _Finder not in finders:
        sys.meta_path.insert(0, _Finder)


def find(name: str) -> ModuleSpec | None:
    """Return how to import a name in `compiler` or `runtime`; None if it is not ours."""
    top, dot, rest = name.partition(".")
    package = sys.modules.get(top)
    if dot and getattr(package, "__file__", None) and getattr(package, "__name__", "") == top:
        return None  # the user's own package; a plain folder has no file
    install()
    return _existing(name, PACKAGES[top] + dot + rest)


def _existing(name: str, present: str) -> ModuleSpec | None:
    from importlib.util import find_spec

    try:
        return find_spec(present) and _alias(name, present)
    except ModuleNotFoundError:
        return None


def _alias(name: str, present: str) -> ModuleSpec:
    # importlib.abc.Loader takes longer to import than everything else that starts a command.
    return ModuleSpec(name, _Alias(present))  # type: ignore[arg-type]
