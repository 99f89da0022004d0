"""Nothing that can decide a verdict is lost between a history's file and the model."""

import json
from pathlib import Path
from xml.etree import ElementTree

import accordant
import pytest
from accordant.deadline import Deadline
from accordant_runtime import write_history
from accordant_runtime.history import edn
from accordant_runtime.history.operation import Operation
from accordant_runtime.history.values import shown

from tests.history.test_command import as_edn, as_json, as_log, check, events

REGISTER = """protocol Registers
opaque Value
request Write(value: {0})
request Read
output WriteOk
output ReadOk(value: option {0})
object Register:
    held: option {0}
    on request Write(value):
        held := some value
        output WriteOk
    on request Read: output ReadOk(held)
"""
HEADER = '{"format": "accordant history", "version": 1, "unit": "ns"}\n'


@pytest.fixture(autouse=True)
def in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def spec(type_="Value", declarations=""):
    Path("r.accord").write_text(REGISTER.format(type_) + declarations)
    return {"spec": "r.accord"}


def checked(text, **options):
    Path("h").write_text(text, "utf-8")
    return accordant.check_history("h", **(options or {"model": "register"}))


def written_and_read(notation, written, read):
    if notation == "recorder":
        form = '{{"client": "c", "operation": "{}", "arguments": [{}], "result": {}, {}}}\n'
        write = form.format("write", written, "null", '"invoked": 1, "responded": 2')
        read = form.format("read", "", read, '"invoked": 3, "responded": 4')
        return f'{HEADER}{write}{read}{{"end": 2}}'
    form = {
        "edn": "{{:process 0, :type :{}, :f :{}, :value {}}}\n",
        "json": '{{"process": 0, "type": "{}", "f": "{}", "value": {}}}\n',
    }[notation]
    rows = ("invoke", "write", written), ("ok", "write", written), ("invoke", "read", 0)
    return "".join(form.format(*row) for row in (*rows, ("ok", "read", read)))


DIFFERENT = [
    ("edn", "12345678901234567.01M", "12345678901234567.02M"),
    ("edn", "{1 :x}", '{"1" :x}'),
    ("edn", '{:a 1, "a" 2}', '{"a" 2}'),
    ("edn", ":a", '"a"'),
    ("edn", "a", '"a"'),
    ("edn", "\\a", '"a"'),
    ("edn", "#{1 2}", "[1 2]"),
    ("edn", "#{1 true}", "#{1}"),
    ("edn", "#a 1", "#b 1"),
    ("edn", "1", "1.0"),
    ("edn", "1.5", "1.5M"),
    ("json", "1", "true"),
    ("json", '{"value": "x", "version": 2}', '{"value": "x", "version": 1}'),
    ("json", "9007199254740993.0", "9007199254740992"),
    ("json", "1e400", "1e401"),
    ("recorder", "0.10000000000000000001", "0.1"),
]
EQUAL = [
    ("edn", "#{{:a 1 :b 2} {:a 2 :b 1}}", "#{{:b 2 :a 1} {:b 1 :a 2}}"),
    ("edn", "{[1] 2, 3 4}", "{3 4, (1) 2}"),
    ("edn", "[\\a \\space 1N 1.50M]", "(\\u0061 \\u0020 +1 15e-1M)"),
    ("edn", "#:a{:b 1}", "{:a/b 1}"),
    ("json", "1e23", "100000000000000000000000"),
    ("recorder", "[1.0]", "[1]"),
]


@pytest.mark.parametrize("case", DIFFERENT + EQUAL, ids=str)
def test_values_are_compared_exactly(case):
    status = "linearizable" if case in EQUAL else "violation"
    assert checked(written_and_read(*case)).status == status


@pytest.mark.parametrize("case", [*DIFFERENT[1:4], *DIFFERENT[11:14], EQUAL[0]], ids=str)
def test_so_are_the_opaque_values_of_a_spec(case):
    status = "linearizable" if case in EQUAL else "violation"
    assert checked(written_and_read(*case), **spec()).status == status


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    ("type_", "right", "wrong", "message"),
    [
        ("Point", "{:x 1}", "{:x 1, :y 2}", "`Point` has no field `y`"),
        ("list int", "[1 2]", "#{1 2}", "has no order"),
        ("set int", "#{1 2}", "[1 2 2]", "an element twice"),
    ],
)
def test_a_type_drops_nothing(type_, right, wrong, message):
    options = spec(type_, "record Point(x: int)\n")
    assert checked(written_and_read("edn", right, right), **options).status == "linearizable"
    with pytest.raises(accordant.UsageError, match=message):
        checked(written_and_read("edn", right, wrong), **options)


DEEP = 1400


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (as_json(events("0 write 1 -> 7")), r"h:1: this `write\(1\)` completes with 7"),
        (as_edn(events("0 write null -> 7")), "completes with 7"),
        (as_json(events("0 write 1 -> false")), "completes with false"),
        (as_json(events("0 cas [1, 2] -> [1, 3]")), "completes with"),
        (written_and_read("json", 1, '{"a": 1, "a": 2}'), "h:4: .* has two values"),
        (written_and_read("edn", 1, "{:a 1 :a 2}"), "h:4: .* has two values"),
        (written_and_read("json", 1, "1e999999999"), "h:4: .* exponent"),
        (written_and_read("edn", 1, "[" * 200 + "]" * 200), "h:4: .* nested too deeply"),
        (written_and_read("json", 1, "[" * DEEP + "]" * DEEP), "nested too deeply"),
        (
            as_json({**e, "key": k} for e, k in zip(events("0 read -> 1"), (1, True), strict=True)),
            "h:2: the key is not",
        ),
    ],
    ids=lambda text: text[-25:],
)
def test_what_cannot_be_read_exactly_is_refused(text, message):
    with pytest.raises(accordant.UsageError, match=message):
        checked(text)


def test_a_spec_does_not_drop_the_value_of_an_ok():
    with pytest.raises(accordant.UsageError, match="completes with 7"):
        check("0 write 1 -> 7; 0 read -> 1", **spec())


def test_the_store_does_not_take_1_for_true():
    def status(*rows):
        write_history(Path("h"), [Operation("c", n, a, 2 * t, 2 * t + 1, r) for t, n, a, r in rows])
        return accordant.check_history("h", model="store").status

    assert status((0, "set", (1, "v"), True), (1, "get", (True,), "v")) == "violation"
    with pytest.raises(accordant.UsageError, match="must be a number"):
        status((0, "incr", ("k", 1), True))


@pytest.mark.parametrize(("initial", "value"), [("0.0", "0.0"), ('{"a": ["b"]}', "{:a #{:b}}")])
def test_the_initial_value_is_json_for_edn_too(initial, value):
    read = f"{{:process 0 :type :invoke :f :read}} {{:process 0 :type :ok :f :read :value {value}}}"
    result = checked(read + written_and_read("edn", 7, 7), model="register", initial=initial)
    assert result.status == "linearizable"


def test_maps_as_keys_take_linear_space():
    text = "{" * 20 + ":a 1" + "} 1" * 19 + "}"
    assert len(shown(edn.value(text, 0)[0])) < 3 * len(text)


def timed(notation, form, *times):
    history = events("0 write 2 -> 2; 1 read -> 2")
    if notation == "json":
        return as_json({**e, "time": form.format(t)} for e, t in zip(history, times, strict=True))
    lines = as_edn(history).splitlines()[1:]
    pairs = zip(lines, times, strict=True)
    return "".join(f"{line[:-1]} :time {form.format(t)}}}\n" for line, t in pairs)


@pytest.mark.parametrize(
    ("notation", "form"),
    [
        ("json", "2026-01-01T00:00:0{}Z"),
        ("json", "2026/01/01 00:00:00.00000000{} +0000 UTC"),
        ("json", "{}"),
        ("edn", "{}"),
        ("edn", '#inst "2026-01-01T00:00:0{}.000-00:00"'),
    ],
)
def test_concatenated_histories_are_refused(notation, form):
    assert checked(timed(notation, form, 1, 2, 5, 6)).text.endswith("linearizable\n")
    with pytest.raises(accordant.UsageError, match="`time` decreases"):
        checked(timed(notation, form, 5, 6, 1, 2))


def test_times_that_are_no_reason_to_refuse():
    assert checked(timed("edn", "{}", 1, 4, 3, 5)).ok
    zones = "10:00:00+02:00", "09:00:00Z", "09:00:00.5Z", "05:00:00-05:00"
    assert checked(timed("json", "2026-01-01T{}", *zones)).ok
    assert "assumed to be sorted" in checked(timed("json", "Jan {}", 1, 2, 3, 4)).text


def test_a_last_value_that_may_be_cut():
    log = as_log(events("0 write 12 -> 12; 1 read -> 12"))
    assert checked(log[:-1]).status == "linearizable"
    assert checked(log[:-2]).data["reason"] == "cut"
    assert checked(log[:-2] + "\n").status == "violation"
    assert checked(as_log(events("0 read -> 3")) + log[:-2]).status == "violation"


PLAIN = written_and_read("edn", 1, 1)
MONITOR = "{:process :monitor :type :invoke :f :stats} {:process :monitor :type :ok :f :stats}\n"


@pytest.mark.parametrize(
    "text",
    [
        f"; for the accordant history check\n{PLAIN}",
        written_and_read("json", '"accordant history"', '"accordant history"'),
        PLAIN + '{:process :nemesis, :type :info, :f :kill, :value #"etcd\\d+"}\n',
        as_log(events("0 write 1 -> 1; 1 read -> 1")) + "WARN retry {:type :fail :f :write}\n",
        "\n" + written_and_read("recorder", '"\u2028"', '"\u2028"').replace("}\n", "}\n\n"),
    ],
    ids=["comment", "format", "regex", "other line", "blank lines"],
)
def test_ordinary_files_are_read(text):
    assert checked(text).status == "linearizable"


def test_only_a_process_that_is_no_client_is_left_out():
    assert "linearizable; the process monitor is left out" in checked(MONITOR + PLAIN).text
    stale = MONITOR.replace("stats", "read :value nil")
    assert checked(PLAIN + stale).status == "violation"
    for text in (PLAIN + stale + MONITOR, PLAIN.replace("process 0", "process :c") + MONITOR):
        with pytest.raises(accordant.UsageError, match="the model has no `stats`"):
            checked(text)


def test_the_time_limit_covers_reading(monkeypatch):
    monkeypatch.setattr(Deadline, "remaining", 0.0)
    result = checked(PLAIN + "{")
    assert (result.data["reason"], "not read to its end" in result.text) == ("time", True)


def test_text_stays_text():
    odd = "\x1b[32m\uffff\n::notice::x"
    history = [{**e, "process": odd, "key": odd} for e in events(f"0 read -> {json.dumps(odd)}")]
    result = check(history, model="register")
    assert "::notice::x" in "".join(ElementTree.fromstring(result.drawing).itertext())
    with pytest.raises(accordant.UsageError) as refusal:
        check([{**history[0], "f": odd}], model="register")
    for text in (result.text, str(refusal.value)):
        assert not any(part in text for part in ("\x1b", "\uffff", "\n::"))


def test_a_clojure_var_is_not_a_tag():
    assert shown(edn.value("[#'db/read 1]", 0)[0][1]) == "1"
