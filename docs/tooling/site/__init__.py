"""Builds the manual as a site, with Sphinx. Neither the build nor the site uses the internet.

The pages are written for the repository. `sources.py` makes Sphinx's sources from them, and
`conf.py` is its configuration.
"""

import shutil
from pathlib import Path
from tempfile import TemporaryDirectory

from sphinx.cmd.build import build_main

from docs.tooling.site.sources import write_sources


def build(root: Path, output: Path) -> int:
    """Replace `output` by the site of the repository at `root`, and return Sphinx's exit code.

    Every warning is a failure, and a broken link or anchor is a warning.
    """
    if output.exists():
        shutil.rmtree(output)
    with TemporaryDirectory() as temporary:
        sources = Path(temporary, "sources")
        write_sources(root, sources)
        options = ["--quiet", "--fail-on-warning", "--conf-dir", str(Path(__file__).parent)]
        options += ["--doctree-dir", str(Path(temporary, "doctrees"))]
        return build_main([*options, str(sources), str(output)])
