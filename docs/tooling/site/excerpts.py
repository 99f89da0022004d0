"""A Sphinx extension that gives search results their excerpts in a site that is opened from disk.

Sphinx's search fetches each page that it has found, to quote from it. Browsers refuse to fetch a
`file:` address, but they do load scripts from one. So the search page gets a script with the
bodies of all pages, from which `excerpts.js` answers those requests.
"""

import json
from pathlib import Path
from typing import Any

from sphinx.application import Sphinx

_SCRIPT = Path(__file__).with_suffix(".js")


def setup(app: Sphinx) -> None:
    """Collect the pages while Sphinx renders them, and write the script at the end."""
    bodies: dict[str, str] = {}

    def collect(
        app: Sphinx, page: str, _template: str, context: dict[str, Any], _tree: object
    ) -> None:
        if page == "search":
            app.add_js_file(_SCRIPT.name)
        elif "body" in context and "nosearch" not in app.env.metadata[page]:
            bodies[f"{page}.html"] = context["body"]

    def write(app: Sphinx, error: Exception | None) -> None:
        if error is None:
            script = f"const PAGE_BODIES = {json.dumps(bodies)};\n{_SCRIPT.read_text('utf-8')}"
            Path(app.outdir, "_static", _SCRIPT.name).write_text(script, "utf-8")

    app.connect("html-page-context", collect)
    app.connect("build-finished", write)
