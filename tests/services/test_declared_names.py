"""Whatever a service may declare also runs, and a constant is refused with advice that works."""

import asyncio

import pytest
from accordant.diagnostics import SpecError
from accordant.pipeline.files.modules import module_of
from accordant_runtime import start

from tests.compiling import compile_text
from tests.services.test_databases import call, of_text, sql, url  # noqa: F401

NAMES = """_outputs outputs __outputs _Outputs _outputs_ identity clock records objects keys id key
    _loader loader _choose _pick _index _INDEXES _entry_0 _summed_1
    _sets _lists cluster step mro VARIABLES log _log_items __class__"""

STOCK = """protocol Shop
request Take
output Took(taken: bool)
{shared}
service Stock:
    {own}
    taken: int
    operation take(): bool:
        if taken >= limit: return false
        taken += 1
        return true
role Buyer:
    async on request Take:
        let taken = await Stock.take()
        output Took(taken)
"""


@pytest.mark.slow
def test_no_name_of_a_variable_collides_with_ours(url):  # noqa: F811
    names = NAMES.split()
    text = "protocol Names\nrequest Go\noutput Added\nservice Store:\n"
    text += "".join(f"    {name}: list int\n" for name in names)
    text += "    operation add(): int:\n        output Added\n"
    text += "".join(f"        {name} += [1]\n" for name in names)
    text += f"        return {' + '.join(f'len({name})' for name in names)}\n"
    text += "role Client:\n    async on request Go: await Store.add()\n"
    for count in (1, 2):
        assert call(of_text(text), url, "add", keep_outputs=True) == count * len(names)
    assert len(sql(url, "SELECT * FROM names__store__outputs")) == 2
    assert len(sql(url, """SELECT * FROM names__store___outputs WHERE key = '"Added"'""")) == 2


@pytest.mark.ci
def test_a_constant_belongs_at_the_top_level(tmp_path):
    async def take_twice(text, name, **constants):
        module, data = module_of(compile_text(text).protocol), tmp_path / name
        given = {"services": {"Stock": f"sqlite:///{data}.db"}, "constants": constants}
        async with start(module, name, role="Buyer", data=data, **given) as b:
            return [(await b.call(module.Take(), module.Took)).taken for _ in range(2)]

    own = STOCK.format(shared="", own="const limit: int")
    shared = STOCK.format(shared="const limit: int", own="")
    with pytest.raises(SpecError, match="a service can't have constants"):
        compile_text(own)
    assert asyncio.run(take_twice(shared, "b", limit=1)) == [True, False]
