"""Each former address of the site leads to a page, and each former anchor to a heading."""

import re

from tests.manual import FENCE, PAGES, ROOT, read


def test_every_former_address_leads_somewhere() -> None:
    from docutils.nodes import make_id  # the site's anchors, which differ from GitHub's

    from docs.tooling.site.redirects import read_redirects  # slow to import

    redirects = read_redirects(ROOT)
    targets = [new for addresses in redirects.values() for new in addresses.values()]
    for line in read("tests/former_addresses.txt").splitlines()[1:]:
        page, *anchors = line.split()
        addresses = {"": page, **redirects.get(page, {})}
        targets += [addresses.get(f"#{one}", f"{addresses['']}#{one}") for one in anchors]

    existing = set()
    for path in {*(ROOT / "docs").rglob("*.md"), *(ROOT / page for page in PAGES)}:
        name = path.relative_to(ROOT).with_suffix(".html").as_posix()
        page = name.removeprefix("docs/") if name.startswith("docs/") else f"repository/{name}"
        titles = re.findall(r"(?m)^#+ (.*)$", FENCE.sub("", path.read_text("utf-8")))
        ids = (make_id(title) or title.replace(".", "") for title in titles)  # 0.7.0 has 070
        existing |= {page, *(f"{page}#{one}" for one in ids)}
    broken = [target for target in targets if target not in existing]
    assert broken == [], "say in docs/redirects.toml where these have moved"
