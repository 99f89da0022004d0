"""What a user asks for, and the checks of it that come before any work."""

from dataclasses import dataclass
from importlib.util import find_spec
from pathlib import Path

from accordant_common.command_line.spelling import spelled
from accordant_common.workers.address import scheduler_address

from accordant_runtime.mapreduce.errors import BadInput
from accordant_runtime.mapreduce.inputs import find_inputs, is_same_file, listed
from accordant_runtime.mapreduce.messages import say
from accordant_runtime.mapreduce.output import check_output
from accordant_runtime.mapreduce.plan import Input
from accordant_runtime.mapreduce.texts import check_encoding, is_binary, surveyed


@dataclass(frozen=True, slots=True, kw_only=True)
class Request:
    """The arguments of `run`.

    `example mapreduce` is `as_example`. Its jobs may rely on hidden names being read, and may have
    a `combine` that is no combiner.
    """

    job: Path
    inputs: list[Path]
    output: Path
    workers: int | str | None
    split_size: int | None
    encoding: str | None
    include_hidden: bool
    splits: int | None
    partitions: int | None
    data: Path | None
    kills: int
    as_example: bool = False

    def check(self) -> None:
        """Raise `BadInput` unless the arguments fit. It changes nothing."""
        if isinstance(self.workers, str):
            self._check_dask(self.workers)
        else:
            _check_number("workers", self.workers, 1)
        _check_number("split_size", self.split_size, 1)
        _check_number("splits", self.splits, 1)
        _check_number("partitions", self.partitions, 1)
        _check_number("kills", self.kills, 0)
        if not self.inputs:
            raise BadInput("there are no inputs; give a file or a directory")
        if self.encoding is not None:
            check_encoding(self.encoding, in_parts=self.split_size is not None)
        if is_same_file(self.job, self.output):
            raise BadInput(f"--output: {self.output} is the job; choose another file")
        check_output(self.output)
        if self.data is not None:
            _check_data(self.data)

    def files(self) -> list[Input]:
        """Return the input files, with their snapshots. Raises `BadInput`."""
        hidden: list[Path] = []
        reads_hidden = self.include_hidden or self.as_example

        def admit(path: Path) -> bool:
            hidden.append(path)
            return reads_hidden

        try:
            files = find_inputs(self.inputs, self.output, admit)
        finally:
            if hidden and not reads_hidden:
                say(f"note: skipped {listed(hidden)}; --include-hidden reads such names")
        if hidden and self.as_example and not self.include_hidden:
            say(f"warning: reading {listed(hidden)}; `{spelled('mapreduce')}` skips such names")
            files = self._without_hidden_binaries(files, set(hidden))
        files = [surveyed(one, self.encoding) for one in files]
        if self.split_size is not None:
            _note_compressed(files, self.split_size)
        return files

    def _without_hidden_binaries(self, files: list[Input], hidden: set[Path]) -> list[Input]:
        """Keep a `.DS_Store` or a `.git`, which nobody has asked for, from ending the job."""
        binary = {
            one.name: None
            for one in files
            if not hidden.isdisjoint((Path(one.name), *Path(one.name).parents))
            and is_binary(one, self.encoding)
        }
        if binary:
            say(f"warning: skipped the binary files {listed([*binary])}")
        if len(binary) == len(files):
            raise BadInput(f"there are no text files in {listed(self.inputs)}")
        return [one for one in files if one.name not in binary]

    def _check_dask(self, address: str) -> None:
        try:
            scheduler_address(address)
        except ValueError as error:
            raise BadInput(f"--workers: {error}") from None
        if find_spec("distributed") is None:
            raise BadInput("--workers needs Dask: pip install distributed")
        if self.kills:
            raise BadInput("--kills kills only local processes, so it cannot be used with Dask")


def _check_number(name: str, number: object, least: int) -> None:
    if number is not None and (type(number) is not int or number < least):
        raise BadInput(f"{name} must be a whole number of at least {least}, not {number!r}")


def _check_data(data: Path) -> None:
    try:
        if data.is_file() or any(data.iterdir()):
            raise BadInput(f"--data: {data} is there already, and not empty")
    except FileNotFoundError:
        pass  # it will be created
    except OSError as error:
        raise BadInput(f"--data: cannot use {data}: {error.strerror}") from None


def _note_compressed(files: list[Input], split_size: int) -> None:
    if (
        len(files) == 1
        and (seen := files[0].snapshot)
        and seen.compressed
        and seen.size > split_size
    ):
        say(f"note: {listed([files[0].name])} is compressed, so one worker maps all of its parts")
