"""Each former address of the site leads to a page, and each former anchor to a heading."""

import re

from tests.manual import FENCE, ROOT, read


def test_every_former_address_leads_somewhere() -> None:
    from docutils.nodes import make_id  # the site's anchors, which differ from GitHub's

    from docs.tooling.site.redirects import read_redirects  # slow to import

    redirects = read_redirects(ROOT)
    targets = [new for addresses in redirects.values() for new in addresses.values()]
    for line in read("tests/former_addresses.txt").splitlines()[1:]:
        page, *anchors = line.split()
        addresses = redirects[page]
        targets += [addresses.get(f"#{one}", f"{addresses['']}#{one}") for one in anchors]

    existing = set()
    for path in (ROOT / "docs").rglob("*.md"):
        page = path.relative_to(ROOT / "docs").with_suffix(".html").as_posix()
        titles = re.findall(r"(?m)^#+ (.*)$", FENCE.sub("", path.read_text("utf-8")))
        existing |= {page, *(f"{page}#{make_id(title)}" for title in titles)}
    broken = [target for target in targets if target not in existing]
    assert broken == [], "say in docs/redirects.toml where these have moved"
