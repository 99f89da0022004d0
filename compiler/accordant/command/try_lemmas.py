"""`accordant try-lemmas`: verdicts on candidate lemmas, and on a spec's claims with their help."""

from argparse import Namespace

from accordant.api.calls import calling
from accordant.command.arguments import check_text, settings_of
from accordant.command.console import progress
from accordant.command.output import print_json
from accordant.deadline import OutOfTime, budget
from accordant.describe.tried_lemmas import lemma_trial
from accordant.diagnostics import SpecError
from accordant.document.lemmas import LemmaTrial
from accordant.document.schema import encode
from accordant.document.status import EXIT_CODES
from accordant.errors import UsageError
from accordant.frontend import compile_within
from accordant.interrupts import interruptible
from accordant.options.settings import LemmaSettings
from accordant.pipeline.try_lemmas import of_argument, of_file, try_lemmas
from accordant.report.text.tried_lemmas import trial_lines
from accordant.syntax import load


def run(options: Namespace) -> int:
    """Try the lemmas, and print the verdicts."""
    check_text(options)
    try:
        document = _trial(options)
    except (SpecError, OutOfTime) as error:
        if options.json:
            print_json(options, "try-lemmas", [], error)
        raise
    if options.json:
        print_json(options, "try-lemmas", [encode(document)])
    else:
        print("\n".join(trial_lines(document)))
    return EXIT_CODES[document.status]


def _trial(options: Namespace) -> LemmaTrial:
    settings = settings_of(LemmaSettings, options)
    with (
        progress("try-lemmas", enabled=not options.json) as bar,
        interruptible(),
        budget(settings.timeout),
        calling(lambda e: bar(e.done, e.total, e.message, e.protocol), jobs=settings.jobs) as call,
    ):
        candidates = [lemma for path in options.lemma_files for lemma in of_file(load(path))]
        candidates += (of_argument(text, n) for n, text in enumerate(options.lemmas, 1))
        if not candidates:
            raise UsageError("there is no lemma to try; give one as 'NAME: FORMULA', or a --file")
        one = compile_within(options.file, settings.timeout)
        return lemma_trial(one, *try_lemmas(one, candidates, settings, call))
