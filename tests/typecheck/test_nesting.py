"""However deep a spec is, it compiles to a module that Python loads, or gets a diagnostic."""

import pytest
from accordant.diagnostics import Source, SpecError
from accordant.emit import emit
from accordant.frontend import compile_file, compile_source

HEAD = "protocol Deep\nrequest Go\nservice Db:\n    n: int\n    operation add(): n += 1\n"
ROLE = "role Node:\n    n: int\n"

# The text before the chain, each link, the last one, and the text after it.
CHAINS = {
    "async procedures": (
        ROLE + "    async on request Go: await d0()\n",
        "    async procedure d{0}(): await d{1}()\n",
        "    async procedure d{0}(): await Db.add()\n",
    ),
    "procedures": (
        ROLE + "    on request Go: d0()\n",
        "    procedure d{0}(): d{1}()\n",
        "    procedure d{0}(): n := 1\n",
    ),
    "functions": (
        ROLE + "    on request Go: n := d0(n)\n",
        "function d{0}(x: int): int = d{1}(x) + 1\n",
        "function d{0}(x: int): int = x\n",
    ),
    "constants": (
        ROLE + "    on request Go: n := d0\n",
        "const d{0} = d{1} + 1\n",
        "const d{0} = 1\n",
    ),
    "definitions": (
        ROLE + "    on request Go: n := 1\nsafety s: forall a: Node: d0(a)\n",
        "definition d{0}(a: Node): a.n >= 0 and d{1}(a)\n",
        "definition d{0}(a: Node): true\n",
    ),
    "records": (
        ROLE + "    v: T0\n    on request Go: n := 1\n",
        "record T{0}(x: T{1})\n",
        "record T{0}(x: bool)\n",
    ),
}


def chain(kind, length, backwards=False):
    start, link, last = CHAINS[kind]
    links = [*(link.format(n, n + 1) for n in range(length)), last.format(length)]
    return HEAD + start + "".join(reversed(links) if backwards else links)


def load(text):
    protocol = compile_source(Source("deep.accord", text)).protocol
    compile(emit(protocol, spec_path="deep.accord", proved=False), "deep.py", "exec")


def refusal(text):
    with pytest.raises(SpecError) as error:
        load(text)
    (found,) = error.value.diagnostics
    assert found.code.value == "E506"
    assert not found.span.text.startswith("opaque")
    return found.message


@pytest.mark.ci
@pytest.mark.parametrize("kind", CHAINS)
def test_a_short_chain_compiles(kind):
    load(chain(kind, 8))


@pytest.mark.parametrize("kind", ["async procedures", "constants", "definitions", "records"])
def test_a_chain_beyond_the_documented_depth_compiles_if_python_can_follow_it(kind):
    compile_source(Source("deep.accord", chain(kind, 50)))


@pytest.mark.ci
@pytest.mark.slow(but=["constants-250-False", "procedures-250-False", "records-900-True"])
@pytest.mark.parametrize(("length", "backwards"), [(250, False), (900, True)])
@pytest.mark.parametrize("kind", CHAINS)
def test_a_long_chain_is_refused(kind, length, backwards):
    assert "more than 200 levels deep" in refusal(chain(kind, length, backwards))


@pytest.mark.ci
def test_a_long_cycle_is_refused():
    text = chain("functions", 250).replace("int = x\n", "int = d0(x)\n")
    assert "more than 200 levels deep" in refusal(text)


@pytest.mark.slow
def test_a_long_chain_of_imports_is_refused(tmp_path):
    for n in range(400):
        (tmp_path / f"m{n}.accord").write_text(f"protocol M{n}\nimport m{n + 1}\n")
    with pytest.raises(SpecError, match="more than 100 files"):
        compile_file(tmp_path / "m0.accord")


@pytest.mark.slow
def test_an_operation_may_have_many_early_returns():
    returns = "".join(f"        if n = {n}: return\n" for n in range(30))
    text = HEAD.replace(" n += 1\n", f"\n{returns}        n += 1\n")
    load(text + ROLE + "    async on request Go: await Db.add()\n")


def test_code_that_python_cannot_load_is_refused():
    deep = f"opaque Key\nrequest Put(x: {'list ' * 30}Key)\n"
    role = ROLE + "    on request Put(x): n := 1\n"
    assert "than Python allows" in refusal(HEAD + deep + role)
