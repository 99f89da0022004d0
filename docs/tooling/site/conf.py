"""The configuration of Sphinx."""

from pathlib import Path

from accordant.version import VERSION
from sphinx.application import Sphinx

from docs.tooling.site.lexer import AccordLexer, SessionLexer

project = "Accordant"
release = VERSION
extensions = ["myst_parser", "docs.tooling.site.excerpts"]
myst_heading_anchors = 6  # the anchors that GitHub gives to headings
smartquotes = False
highlight_language = "none"
suppress_warnings = ["misc.highlighting_failure"]  # examples leave out parts with `…`

html_theme = "furo"
pygments_dark_style = "github-dark"  # the default underlines types, as if they were links
html_title = f"Accordant {VERSION}"
html_static_path = ["front_page.css", "pages.css", "navigation.js"]
html_css_files = ["front_page.css", "pages.css"]
html_js_files = ["navigation.js"]
html_copy_source = False
html_show_copyright = False
html_search_scorer = str(Path(__file__).with_name("search_scorer.js"))
html_use_index = False


def setup(app: Sphinx) -> None:
    """Highlight the blocks of the language `accord`, and the verdicts in a terminal."""
    app.add_lexer("accord", AccordLexer)
    app.add_lexer("console", SessionLexer)
