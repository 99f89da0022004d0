"""The files that commands read and replace: generated modules and specs.

Read `module_source` first.
"""

# mypy: implicit-reexport

lazy from accordant.pipeline.files.module_source import (
    ModuleSource,
    NotGenerated,
    assigned,
    read_module,
    spec_of,
)
lazy from accordant.pipeline.files.modules import emitted, load, module_of, refuse_services
lazy from accordant.pipeline.files.overwriting import (
    CERTIFICATE,
    ITF,
    MODULE,
    PROOF,
    SCRIPT,
    may_write,
    schedule_path,
)
lazy from accordant.pipeline.files.spec_file import replace_text
