"""A service with groups takes requests on PostgreSQL through three proved versions."""

import pytest
from accordant_runtime import HostOptions, start
from accordant_runtime.load import load

from tests.command.running import run
from tests.features.live_upgrades.versions import edited
from tests.servers.postgresql import PostgreSQL

pytestmark = pytest.mark.slow

FIRST = """\
protocol Visits
opaque Region
opaque Guest
request Visit(region: Region, guest: Guest)
output Counted(visits: int)

service Store by Region:
    visits: map Guest to int
    operation count(guest: Guest): int:
        visits[guest] += 1
        return visits[guest]

role Front:
    async on request Visit(region, guest) by guest:
        output Counted(await Store[region].count(guest))

safety natural: forall r: Region, g: Guest: Store[r].visits[g] >= 0
"""
SECOND = edited(
    FIRST,
    ("    operation", "    total: int\n    operation"),
    ("        return", "        total += 1\n        return"),
)
THIRD = edited(SECOND, ("visits[guest] += 1", "visits[guest] += 10"))


def test_three_versions_take_requests_and_leave_no_data_in_the_statistics(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    earlier = []
    modules = []
    for number, text in enumerate((FIRST, SECOND, THIRD), 1):
        name = f"visits_{number}"
        (tmp_path / f"{name}.accord").write_text(text)
        built = run("build", f"{name}.accord", *earlier, "--output", ".", "--jobs", "1")
        assert built.code == 0, built.out + built.err
        earlier += ["--from", f"{name}.accord"]
        modules.append(load(tmp_path / f"{name}.py"))
    settings = {"shared_preload_libraries": "pg_stat_statements", "pg_stat_statements.track": "all"}
    with PostgreSQL(**settings) as server:
        services = {"Store": {"east": server.database(), "west": server.database()}}
        options = HostOptions(call_timeout=60)
        counts = []
        for module in modules:
            with start(module, services=services, options=options, log_level="error") as front:
                for region in services["Store"]:
                    visit = module.Visit(region, "ada@example.com")
                    counts.append(front.call(visit, module.Counted, timeout=90).visits)
        assert counts == [1, 1, 2, 2, 12, 12]
        server.sql("CREATE EXTENSION pg_stat_statements")
        texts = "\n".join(text for (text,) in server.sql("SELECT query FROM pg_stat_statements"))
    assert "visits__store__visits" in texts
    assert not [word for word in ("example.com", "east", "west") if f'{word}"' in texts]
