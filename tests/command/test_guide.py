"""`accordant guide`: it stays short, and its examples do what it says."""

import re
from pathlib import Path

import accordant
import pytest
from accordant import library
from accordant.document.status import EXIT_CODES
from accordant.library.topics import section, topics

from tests.command.running import ROOT, run
from tests.command.test_documentation import rejected
from tests.manual import blocks, read

TEXT = library.GUIDE.read_text("utf-8")
ELECTION, QUEUE, COMMIT = blocks(str(library.GUIDE.relative_to(ROOT)), "accord")


def spec(text: str) -> Path:
    path = Path("example.accord")
    path.write_text(text, "utf-8")
    return path


def test_the_command_prints_it_and_it_fits_into_a_prompt() -> None:
    result = run("guide")
    assert (result.code, result.out) == (0, TEXT)
    assert len(TEXT) < 14_000


def test_it_lists_exactly_the_topics_and_they_cover_the_reference() -> None:
    listed = TEXT.partition("those after it:\n\n")[2].partition("\n\n")[0]
    assert sorted(re.findall(r"\w[\w-]*", listed)) == sorted(topics())
    rest = read("docs/reference/specs/language.md").partition("\n## ")[2]
    for _, text in topics().values():
        rest = rest.replace(text.removeprefix("## "), "")
    assert not rest.strip("# \n")


@pytest.mark.parametrize(
    ("topic", "sections"),
    [
        ("clocks", ["reference/specs/language.md#clocks"]),
        ("Stable networks", ["reference/specs/model-checking.md#the-stable-network"]),
        ("parameters", ["reference/specs/language.md#parameters-and-thresholds"]),
        ("write-a-service", ["backend/services.md"]),
        ("service", ["reference/specs/language.md#services"]),
        ("timer", ["reference/specs/language.md#timers"]),
        ("quorum", ["reference/specs/language.md#quorums"]),
        (
            "liveness",
            [
                "reference/specs/language.md#liveness-and-fairness-eventually",
                "reference/specs/liveness.md",
            ],
        ),
    ],
)
def test_a_topic_is_the_text_of_the_manual(topic: str, sections: list[str]) -> None:
    result = run("guide", *topic.split())
    assert result.code == 0
    assert result.out == "\n\n".join(read(f"docs/{one}").rstrip() for one in sections) + "\n"


@pytest.mark.parametrize(
    ("topic", "advice"),
    [("durable", "these mention it: execution-model, "), ("(*", "the topics are execution-model")],
)
def test_an_unknown_topic_gets_advice(topic: str, advice: str) -> None:
    result = run("guide", topic)
    assert (result.code, result.out) == (2, "")
    assert f"there is no topic '{topic}'; {advice}" in result.err


@pytest.mark.slow
def test_its_commands_and_exit_codes_exist() -> None:
    assert rejected(TEXT) == []
    rows = re.findall(r"(?m)^\| (`.*`) \| (\d) \|", TEXT)
    shown = {status: int(code) for names, code in rows for status in re.findall("`(.*?)`", names)}
    assert len(shown) == 8
    assert shown.items() <= EXIT_CODES.items()


@pytest.mark.parametrize("text", [ELECTION, QUEUE, COMMIT], ids=["election", "queue", "commit"])
def test_the_examples_compile_without_warnings(text: str) -> None:
    assert accordant.compile_file(spec(text)).warnings == ()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "size"),
    [(ELECTION, ""), (QUEUE, "Backup=2,Item=1,Number=3")],
    ids=["election", "queue"],
)
def test_the_examples_are_proved(text: str, size: str) -> None:
    result = accordant.verify(spec(text), size=size, jobs=1)
    assert result.status == "proved", result.text


@pytest.mark.slow
def test_the_commit_is_proved_unless_it_cleans_up_after_an_unknown_outcome() -> None:
    assert accordant.verify(spec(COMMIT), jobs=1).status == "proved"
    wrong = spec(COMMIT.replace("Unknown: pass", "Unknown: await Table.delete(file)"))
    assert accordant.explore(wrong, size="Writer=1,File=1,Version=2,Call=1").status == "refuted"


@pytest.mark.slow
def test_the_election_needs_its_durable_vote() -> None:
    result = accordant.explore(spec(ELECTION.replace("durable ", "")), size="Node=2,Term=2")
    assert result.status == "refuted"
    assert "crash" in [step["event"] for step in result.data["execution"]["steps"]]


@pytest.mark.parametrize("word", ["ring", "lock", "rant"])
def test_a_topic_is_offered_only_if_it_has_the_whole_word(word) -> None:
    with pytest.raises(LookupError) as error:
        section(word)
    offered = str(error.value).partition("these mention it: ")[2]
    for name in filter(None, offered.split(", ")):
        assert {word, f"{word}s"} & {*re.findall(r"[a-z]+", topics()[name][1].lower())}
    assert "lexical-structure" not in offered
