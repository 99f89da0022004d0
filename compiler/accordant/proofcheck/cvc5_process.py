"""cvc5 in a process of its own, because it can run on past its step and time limits."""

import faulthandler
import pickle
import subprocess
import sys
from collections.abc import Mapping
from contextlib import suppress

from accordant_common.processes import die_with_parent, interrupts_later, pipe_for_answers, python
lazy import cvc5


class Cvc5:
    """Runs one script after another. The process is started when it is needed."""

    def __init__(self) -> None:
        self._process: subprocess.Popen[bytes] | None = None

    def run(self, script: str, options: Mapping[str, object], seconds: float) -> str:
        """Return what cvc5 prints for a script; nothing if it crashes or takes too long."""
        if self._process is None:
            with interrupts_later():
                self._process = subprocess.Popen(
                    python(__name__),
                    stdin=subprocess.PIPE,
                    stdout=subprocess.PIPE,
                    stderr=subprocess.DEVNULL,
                )
        questions, answers = self._process.stdin, self._process.stdout
        assert questions is not None
        assert answers is not None
        try:
            pickle.dump((script, options, seconds), questions)
            questions.flush()
            printed: str | RuntimeError = pickle.load(answers)
        except BaseException as error:
            self.close()  # a late answer must not be taken for that of the next script
            if not isinstance(error, EOFError | BrokenPipeError | pickle.UnpicklingError):
                raise
            return ""
        if isinstance(printed, RuntimeError):
            raise printed
        return printed

    def close(self) -> None:
        """End the process."""
        process, self._process = self._process, None
        if process is not None:
            with suppress(BrokenPipeError), process:
                process.kill()


def main() -> None:
    """Answer scripts until the input ends. A watchdog ends the process at a script's time limit."""
    die_with_parent()  # a worker that is killed cannot end this process
    answers = pipe_for_answers()
    while True:
        script, options, seconds = pickle.load(sys.stdin.buffer)
        faulthandler.dump_traceback_later(seconds, exit=True)
        try:
            answer = pickle.dumps(_printed(script, options))
        except Exception as error:  # such as a broken installation
            answer = pickle.dumps(RuntimeError(f"cvc5 failed: {error!r}"))
        faulthandler.cancel_dump_traceback_later()
        answers.write(answer)
        answers.flush()


def _printed(script: str, options: Mapping[str, object]) -> str:
    solver = cvc5.Solver(cvc5.TermManager())
    for option, value in {**options, "incremental": "false"}.items():
        solver.setOption(option, str(value))
    parser = cvc5.InputParser(solver)
    parser.setStringInput(cvc5.InputLanguage.SMT_LIB_2_6, script, "obligation")
    printed = ""
    while not (command := parser.nextCommand()).isNull():
        printed += command.invoke(solver, parser.getSymbolManager())
    return printed
