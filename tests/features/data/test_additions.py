"""A loop over a list adds to entries and their fields, also if keys repeat."""

from textwrap import indent

import pytest

from tests.features.data.tools import code_of, error_of, validation, verified

SHOP = """protocol Shop
enum Product: Tea, Rice
record Line(product: Product, quantity: int)
record Item(price: int, sold: int, taken: int)
request Sell(lines: list Line)
output Sold(product: Product)
role Till single never crashes:
    count: map Product to int
    item: map Product to Item
    row: map Product to option Item
    day: option Item
    ghost seen: map Product to int
    procedure note(line: Line):
        let twice = 2 * line.quantity
        count[line.product] += twice
    procedure announce(line: Line):
        count[line.product] += 1
        output Sold(line.product)
    on request Sell(lines):
        row[Tea] := some Item(10, 0, 0)
        for line in lines:
{}
"""

LOOPS = {
    "an entry": (["count[line.product] -= line.quantity"], "Till.count[Tea] = -3"),
    "a procedure": (["note(line)", "output Sold(line.product)"], "Till.count[Tea] = 6"),
    "a ghost": (["seen[line.product] += line.quantity"], "Till.seen[Tea] = 3"),
    "a ghost under a formula": (
        ["if not requested Sell(_) or count[Tea] = 0: seen[line.product] += 1"],
        "Till.seen[Tea] = 2",
    ),
    "a field": (["item[line.product].sold += line.quantity"], "Till.item[Tea] = Item(0, 3, 0)"),
    "a field of an optional record": (
        [
            "if line.product in row:",
            "    row[line.product].sold += line.quantity",
        ],
        "Till.row[Tea] = some Item(10, 3, 0) and Till.row[Rice] is none",
    ),
    "two fields": (
        [
            "item[line.product].sold += line.quantity",
            "item[line.product].taken += item[line.product].price + 1",
        ],
        "Till.item[Tea] = Item(0, 3, 2)",
    ),
    "an option that is none": (["if day is some: day.sold += 1"], "Till.day is none"),
}


def spec(lines):
    return SHOP.format(indent("\n".join(lines), " " * 12))


@pytest.mark.ci
@pytest.mark.slow(but=["a procedure", "an option that is none"])
@pytest.mark.parametrize("name", LOOPS)
def test_repeated_keys_add_up(name, tmp_path):
    lines, expected = LOOPS[name]
    scenario = f"""scenario twice:
    Till: request Sell
    expect {expected}
"""
    text = spec(lines).replace("in lines", "in [Line(Tea, 1), Line(Rice, 1), Line(Tea, 2)]")
    assert verified(text + scenario, tmp_path).ok
    assert validation(spec(lines)) == "validated"


def test_a_field_of_an_iteration_s_own_entry_needs_no_sum():
    text = spec(["item[line].sold += 1", "count[Tea] += 1"]).replace("in lines", "in Product")
    assert code_of(text).count("sum(") == 1


@pytest.mark.parametrize(
    "lines",
    [
        ["announce(line)"],
        ["if item[line.product].sold < 5: item[line.product].sold += 1"],
        ["item[line.product].sold += item[Tea].taken", "item[line.product].taken += 1"],
        ["item[line.product].sold += 1", "item[line.product].price := 1"],
        ["if row[line.product] is some r and r.sold < 5: row[line.product].sold += 1"],
        ["if item[line.product] != item[Tea]: item[line.product].sold += 1"],
    ],
)
def test_a_loop_whose_result_depends_on_the_order_is_refused(lines):
    assert "E309" in error_of(spec(lines))
