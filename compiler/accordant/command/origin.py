"""The line of a requirements file that installs this copy of Accordant again.

Installers record the source of a package in `direct_url.json` (PEP 610). Accordant is on no public
index, so a requirement by name alone would fail, or install somebody else's package.
"""

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from importlib.metadata import PackageNotFoundError, distribution
from typing import Any
from urllib.parse import quote, urlsplit, urlunsplit

from accordant.version import VERSION

_WHEEL = f"./vendor/accordant-{VERSION}-py3-none-any.whl"

_ADVICE = f"""\
# Accordant is not on a package index. If CI cannot reach the source below, name a repository:
#     accordant @ git+https://HOST/PATH@COMMIT
# or run `pip wheel --no-deps --wheel-dir vendor PATH_OF_ACCORDANT`, commit the wheel and name it:
#     {_WHEEL}
"""

_VARIABLES = re.compile(r"\$\{[\w-]+\}(:\$\{[\w-]+\})?")
"""Credentials that only name environment variables, which pip expands."""


@dataclass(frozen=True, slots=True)
class Requirement:
    """A line for pip; `caveat` says why it may not work on another machine."""

    line: str
    caveat: str = ""

    @property
    def text(self) -> str:
        """The line, after a comment on what to change if it does not work."""
        return f"{_ADVICE}{self.line}\n"


def installed_requirement() -> Requirement:
    """Return the requirement for the copy that is running."""
    try:
        record = json.loads(distribution("accordant").read_text("direct_url.json") or "{}")
        return requirement(record)
    except PackageNotFoundError, ValueError:
        return requirement({})


def requirement(record: Mapping[str, Any]) -> Requirement:
    """Return the requirement for the content of a `direct_url.json`."""
    if "url" not in record:
        return Requirement(_WHEEL, f"the source of this Accordant is unknown, so add {_WHEEL}")
    url, caveat = _without_credentials(record["url"]), ""
    if url.startswith("file:"):
        caveat = f"Accordant comes from {url}, which CI on another machine cannot reach"
    elif url != record["url"]:
        caveat = f"credentials and query were removed from {url}, so CI may be unable to fetch it"
    if vcs := record.get("vcs_info"):
        url = f"{vcs['vcs']}+{url}@{vcs['commit_id']}"
    options = {
        "sha256": record.get("archive_info", {}).get("hashes", {}).get("sha256"),
        "subdirectory": record.get("subdirectory"),
    }
    fragment = "&".join(f"{key}={quote(value)}" for key, value in options.items() if value)
    name = "" if "+file:" in url else "accordant @ "  # pip 23 rejects a name before such a URL
    return Requirement(f"{name}{url}{'#' if fragment else ''}{fragment}", caveat)


def _without_credentials(url: str) -> str:
    """Return a URL without user, password and query: each may hold a token."""
    parts = urlsplit(url)
    user, _, host = parts.netloc.rpartition("@")
    public = user == "git" or _VARIABLES.fullmatch(user)
    return urlunsplit((parts.scheme, parts.netloc if public else host, parts.path, "", ""))
