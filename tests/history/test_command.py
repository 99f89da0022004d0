"""`check-history`: its formats, its models, and its reports."""

import json
import re
import shlex
from pathlib import Path
from xml.etree import ElementTree

import accordant
import pytest
from accordant_runtime import write_history
from accordant_runtime.history import edn
from accordant_runtime.history.operation import Operation
from accordant_runtime.history.values import shown

from tests.command.running import ROOT, run
from tests.manual import block, session

SPECS = ROOT / "tests/features/linearizability/specs"


@pytest.fixture(autouse=True)
def in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def events(text):
    """Return the events of `0 invoke write 1; …`. `0 write 1 -> 1` is an `invoke` and its `ok`."""
    found = []
    for one in text.split(";"):
        if "->" in one:
            process, f, values = one.split(maxsplit=2)
            asked, answered = values.split("->")
            found += events(f"{process} invoke {f} {asked}; {process} ok {f} {answered}")
        else:
            process, kind, f, *value = one.split(maxsplit=3)
            value = json.loads(value[0]) if value else None
            found.append({"process": int(process), "type": kind, "f": f, "value": value})
    return found


def as_json(history):
    return "".join(f"{json.dumps(event)}\n" for event in history)


def edn_value(event):
    return json.dumps(event["value"]).replace("null", "nil")


def as_edn(history):
    form = "#jepsen.history.Op{{:process {process}, :type :{type}, :f :{f}, :value {0}}}\n"
    nemesis = '{:process :nemesis, :type :info, :f :start, :value {"n1" #{"n2"}}}\n'
    return nemesis + "".join(form.format(edn_value(event), **event) for event in history)


def as_log(history):
    form = "INFO  jepsen.util - {process}\t:{type}\t:{f}\t{0}\n"
    other = (
        "INFO  jepsen.core - Worker 0 starting\nINFO  jepsen.util - :nemesis\t:info\t:start\t[\n"
    )
    return other + "".join(form.format(edn_value(event), **event) for event in history)


NOTATIONS = {
    "json": as_json,
    "array": lambda history: json.dumps(history, indent=1),
    "windows": lambda history: "\ufeff" + as_json(history).replace("\n", "\r\n"),
    "edn": as_edn,
    "vector": lambda history: f"; a comment\n[{as_edn(history).replace(chr(10), ' ')}]",
    "log": as_log,
}


def check(history, notation=as_json, **options):
    Path("h").write_text(notation(events(history) if isinstance(history, str) else history))
    return accordant.check_history("h", **options)


@pytest.mark.parametrize("notation", NOTATIONS)
@pytest.mark.parametrize(
    ("history", "status"),
    [
        ("0 write 1 -> 1; 1 cas [1, 2] -> [1, 2]; 0 read -> 2", "linearizable"),
        ("0 write 1 -> 1; 1 cas [1, 2] -> [1, 2]; 0 read -> 1", "violation"),
        ("0 invoke write 1; 1 read -> 1; 0 ok write 1", "linearizable"),
        ("0 invoke write 1; 1 read -> 1; 1 read -> null; 0 ok write 1", "violation"),
        ("0 invoke write 1; 0 info write; 1 read -> null; 1 read -> 1", "linearizable"),
        ("0 invoke write 1; 0 fail write; 1 read -> 1", "violation"),
        ("0 write 1 -> 1; 1 invoke cas [1, 2]; 1 fail cas; 1 read -> 1", "linearizable"),
        ("0 write 1 -> 1; 1 read -> true", "violation"),
    ],
)
def test_a_register_in_every_notation(notation, history, status):
    assert check(history, NOTATIONS[notation], model="register").status == status


@pytest.mark.ci
@pytest.mark.slow(but=["*-2-*", "*-options5"])
@pytest.mark.parametrize(
    ("history", "last", "wrong", "options"),
    [
        ('0 append "a" -> "a"; 0 append "\\"" -> null; 1 get', '"a\\""', '"a"', {"model": "kv"}),
        ("0 acquire -> null; 0 release -> null; 1 acquire", "true", "false", {"model": "mutex"}),
        ("0 cas [0, 1] -> [0, 1]; 0 read", "1", "0", {"model": "register", "initial": "0"}),
        (
            "0 write [7, 1] -> [7, 1]; 0 write [8, 2] -> [8, 2]; 1 read [7, null]",
            "[7, 1]",
            "[7, 2]",
            {"model": "register", "independent": True},
        ),
        ("0 write 1 -> 1; 0 read", "1", "null", {"spec": "linearizable_register"}),
        (
            '0 enqueue 1 -> 1; 0 dequeue -> {"dequeued": 1}; 1 dequeue',
            '"empty"',
            '{"dequeued": 1}',
            {"spec": SPECS / "queue.accord"},
        ),
        (
            '0 put ["k", 1] -> null; 0 put {"value": 2, "key": "j"} -> null; 1 get "k"',
            "1",
            "2",
            {"spec": SPECS / "key_value.accord"},
        ),
    ],
)
def test_the_last_result_decides(history, last, wrong, options):
    assert check(f"{history} -> {last}", **options).status == "linearizable"
    assert check(f"{history} -> {wrong}", **options).status == "violation"


@pytest.mark.ci
@pytest.mark.slow(but=["options0"])
@pytest.mark.parametrize("options", [{"model": "kv"}, {"spec": SPECS / "key_value.accord"}])
def test_keys_are_kept_apart(options):
    history = events('0 put "a" -> null; 0 put "b" -> null; 1 get -> "a"')
    for last, status in ("x", "linearizable"), ("y", "violation"):
        keys = zip(history, "xxyy" + 2 * last, strict=True)
        assert check([{**event, "key": key} for event, key in keys], **options).status == status


def test_json_has_one_kind_of_number():
    assert check("0 write 1 -> 1; 1 read -> 1.0", model="register").status == "linearizable"


def test_a_recorded_history():
    for found, status in ("v", "linearizable"), (None, "violation"):
        write, read = ("a", "set", ("k", "v"), 1, 2, True), ("b", "get", ("k",), 3, 4, found)
        write_history(Path("h"), [Operation(*write), Operation(*read)])
        assert accordant.check_history("h", model="store").status == status


@pytest.mark.parametrize(
    ("history", "reason", "options"),
    [
        ([], "empty", {}),
        ("0 invoke write 1; 1 invoke read; 1 fail read", "empty", {}),
        ("0 write 1 -> 1; 0 write 2 -> 2", "vacuous", {}),
        ("0 invoke write 1; 0 info write; 1 read -> null", "vacuous", {}),
        ("0 write 1 -> 1; 0 write 2 -> 2; 0 read -> 2", "search", {"search": 1}),
    ],
)
def test_what_does_not_pass(history, reason, options):
    result = check(history, model="register", **options)
    assert (result.exit_code, result.data["reason"]) == (3, reason)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("a,b\n1,2\n", "h:1: not a history"),
        ('{"process": 0}', "h:1: an event needs"),
        (as_json(events("0 read -> 1"))[:-5], "h:2: "),
        (as_json(events("0 read -> 1")).replace("}", "", 1), "h:1: the object that begins here"),
        (as_edn(events("0 read -> 1"))[:-2], "h:3: this `{` is not closed"),
        ("[" + as_edn(events("0 read -> 1")), "h:4: the text ends"),
        (as_log(events("0 read -> 1"))[:-2], "h:4: the text ends"),
        ("0 :invoke :write 2 INFO - 1 :ok :read 7", "h:1: this line has two events"),
        ("[" * 100_000, "nested too deeply"),
        (as_json(events("0 ok read 1")), "h:1: process 0 has not invoked"),
        (as_json(events("0 invoke read; 0 invoke read")), "h:2: process 0 has not completed"),
        (as_json(events("0 invoke read; 0 done read")), "h:2: `type` must be"),
        (as_json(events("0 pop -> 1")), "h:1: the model has no `pop`"),
        (as_json(events("0 cas 1 -> 1")), "h:1: `cas` takes old, new"),
        (as_json(events("0 read [7, null] -> [7, 1]")), "use --independent"),
        (as_json(events("0 read -> 1")).replace('"value": 1', '"result": 1'), "the result of"),
        (as_json({**e, "time": -n} for n, e in enumerate(events("0 read -> 1"))), "h:2: `time`"),
    ],
    ids=lambda text: text[:20],
)
def test_bad_input_is_located(text, message):
    Path("h").write_text(text)
    result = run("check-history", "h", "--model", "register")
    assert result.code == 2
    assert message in result.err


@pytest.mark.ci
@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({}, "either --model"),
        ({"model": "kv", "initial": "0"}, "needs a value like"),
        ({"model": "store"}, "h:1: the model `store`"),
        ({"spec": "two_phase_commit"}, "has no `object`"),
        ({"spec": SPECS / "queue.accord", "object": "Stack"}, "must name an object"),
        ({"spec": SPECS / "queue.accord"}, "h:1: the result must name one of the outputs"),
    ],
)
def test_a_model_that_does_not_fit(options, message):
    with pytest.raises(accordant.UsageError, match=message):
        check("0 dequeue -> 1", **options)


@pytest.mark.regression
@pytest.mark.ci
def test_a_value_must_have_its_type():
    with pytest.raises(accordant.UsageError, match="h:1: `item` of `Enqueue`"):
        check("0 enqueue null -> null", spec=SPECS / "queue.accord")


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("result", ["false", '"failed"'])
def test_a_refusal_is_not_read_as_a_success(result):
    Path("x.accord").write_text(
        "protocol X\nrequest Take\noutput TakeOk\noutput Busy\nobject Lock:\n    held: bool\n"
        "    on request Take:\n        if held: output Busy\n        else: output TakeOk\n"
        "        held := true\n"
    )
    history = '0 take null -> {}; 1 take null -> "busy"'
    assert check(history.format("true"), spec="x.accord").status == "linearizable"
    with pytest.raises(accordant.UsageError, match="must name one of the outputs"):
        check(history.format(result), spec="x.accord")


def test_edn():
    text = r'{:a [1N -2.5 nil "x\n;" \] #_ 3], :b/c #{2 1}, "4" #object[a.B$c], :d (true)} ; e'
    ((at, value),) = edn.elements(text)
    assert (at, shown(value)) == (
        0,
        r'{"4": #object [#symbol "a.B$c"], :a: [1, -2.5, null, "x\n;", #char "]"], '
        ":b/c: #{1, 2}, :d: [true]}",
    )


def test_a_violation_is_drawn_and_located():
    result = check('0 write "<a>" -> null; 1 read -> "b"', model="register")
    assert "line 4" in "".join(ElementTree.fromstring(result.drawing).itertext())
    assert "Client history" in result.html()
    (found,) = json.loads(result.sarif())["runs"][0]["results"]
    assert found["locations"][0]["physicalLocation"]["region"]["startLine"] == 4
    Path("h.svg").write_text("mine")
    assert run("check-history", "h", "--model", "register").code == 1
    assert (Path("h.svg").read_text(), Path("h.2.svg").read_text()) == ("mine", result.drawing)


QUEUEING = """\
protocol Queueing

opaque Item

request Enqueue(item: Item)
request Dequeue
output EnqueueOk
output DequeueOk(item: Item)
output Empty

object Queue:
    items: list Item

    on request Enqueue(item):
        items.append(item)
        output EnqueueOk

    on request Dequeue:
        if items = []: output Empty
        else:
            output DequeueOk(items[0])
            items := items[1:]
"""


def test_the_manual():
    page = "docs/protocols/existing-code.md#client-histories"
    Path("stale.jsonl").write_text(block(page, "jsonl", "invoke"))
    Path("queue.accord").write_text(QUEUEING)
    ((command, expected),) = session(block(page, "console", "check-history"))
    printed = run(*shlex.split(command)[1:]).out
    assert re.sub(r"[\d.]+ s\n", "0.0 s\n", printed).splitlines() == expected
    history = '0 enqueue 1 -> 1; 0 dequeue -> 1; 1 dequeue -> "empty"'
    assert check(history, spec="queue.accord").status == "linearizable"
