"""The commands that give verdicts: each calls its function of the API, and prints the results."""

from __future__ import annotations

import sys
from argparse import Namespace

import accordant
from accordant.api.verdicts import Settings, size_of
from accordant.api.verify import verify_all
from accordant.command.output import output
from accordant.command.play_options import players_of
from accordant.errors import UsageError
from accordant.interrupts import INTERRUPTED, interruptible
from accordant.report.text.plurals import plural


def settings_of(options: Namespace) -> Settings:
    """Return the settings that the options of `verify` or `build` stand for."""
    given = {name: value for name, value in vars(options).items() if name in vars(Settings())}
    given["only"] = tuple(given.get("only", ()))
    given["previous"] = tuple(given.get("previous", ()))
    given["size"] = size_of(given.get("size"))
    given["cache"] = not options.no_cache and (options.cache or True)
    return Settings(**given, infer=not getattr(options, "no_infer", False))


def verify(options: Namespace) -> int:
    """Run `accordant verify`."""
    with output(options, "verify") as shown, interruptible():
        verify_all(options.files, settings_of(options), shown)
    return shown.exit_code


def build(options: Namespace) -> int:
    """Run `accordant build`."""
    from accordant.pipeline.build import build_all

    with output(options, "build") as shown, interruptible():
        how = {"unproved": options.unproved, "check": options.check}
        results = build_all(options.files, options.output, settings_of(options), shown, **how)
    return shown.exit_code or max(result.exit_code for result in results)


def validate(options: Namespace) -> int:
    """Run `accordant validate`."""
    from accordant.pipeline.validate import validate_all

    with output(options, "validate") as shown, interruptible():
        validate_all(
            options.files,
            spec=options.spec,
            previous=options.previous,
            timeout=options.timeout,
            cache=not options.no_cache and (options.cache or True),
            progress=shown,
        )
    return shown.exit_code


def check_proof(options: Namespace) -> int:
    """Run `accordant check-proof`."""
    with output(options, "check-proof") as shown, interruptible():
        return accordant.check_proof(
            options.file,
            spec=options.spec,
            previous=options.previous,
            mode=options.mode,
            smtlib=options.smtlib,
            timeout=options.timeout,
            jobs=options.jobs,
            cache=not options.no_cache and (options.cache or True),
            progress=shown,
        ).exit_code


def infer(options: Namespace) -> int:
    """Run `accordant infer`."""
    with output(options, "infer") as shown, interruptible():
        result = accordant.infer(
            options.file,
            write=options.write,
            time=options.time,
            seed=options.seed,
            jobs=options.jobs,
            cache=not options.no_cache,
            progress=shown,
        )
    if options.write and result.invariants:
        count = plural(len(result.invariants), "invariant")
        written = f"{result.file}: {count} written{'' if result.ok else '; more are needed'}"
        print(written, file=sys.stderr if options.json else sys.stdout)
    return result.exit_code


def explore(options: Namespace) -> int:
    """Run `accordant explore`."""
    shown = None
    try:
        with output(options, "explore") as shown:
            return accordant.explore(
                options.file,
                size=options.size,
                time=options.time,
                memory=options.memory,
                symmetry=not options.all_names,
                resume=options.resume,
                save_executions=options.save_executions,
                workers=options.workers,
                progress=shown,
            ).exit_code
    except KeyboardInterrupt:
        if shown is None or not shown.results:
            raise
        return INTERRUPTED  # the report says how far the search came


def simulate(options: Namespace) -> int:
    """Run `accordant simulate`."""
    with output(options, "simulate") as shown:
        return accordant.simulate(
            options.module,
            previous=options.previous,
            mode=options.mode,
            nodes=options.nodes,
            constants=options.constants,
            seeds=options.seeds,
            first_seed=options.first_seed,
            steps=options.steps,
            check=options.check,
            safety_only=options.safety_only,
            faults=options.faults,
            spec=options.spec,
            replay=options.replay,
            save=options.save or True,
            play=players_of(options.play),
            play_timeout=options.play_timeout,
            allow_omissions=options.allow_omissions,
            jobs=options.jobs,
            workers=options.workers,
            progress=shown,
        ).exit_code


def check_trace(options: Namespace) -> int:
    """Run `accordant check-trace`."""
    from accordant.pipeline.check_log import is_recording

    for_logs = {
        "map": options.map,
        "nodes": options.nodes and ",".join(options.nodes),
        "constants": options.constants,
        "logged": options.logged,
        "search": options.search,
    }
    given = {name: value for name, value in for_logs.items() if value is not None}
    for_traces = {
        "--module": options.module,
        "--from": options.previous,
        "--mode": options.mode,
        "--properties": options.properties != "never",
    }
    with output(options, "check-trace") as shown:
        if given or len(options.files) > 1 or not is_recording(options.files[0]):
            for name in (name for name, value in for_traces.items() if value):
                if all(path.exists() for path in options.files):
                    raise UsageError(f"{name} is for traces of Accordant nodes, not for other logs")
            return accordant.check_log(
                options.files, spec=options.spec, timeout=options.timeout, progress=shown, **given
            ).exit_code
        return accordant.check_trace(
            options.files[0],
            spec=options.spec,
            module=options.module,
            previous=options.previous,
            mode=options.mode,
            properties=options.properties,
            safety_only=options.safety_only,
            timeout=options.timeout,
            progress=shown,
        ).exit_code
