"""Tab and Shift+Tab know ``self`` and a message's fields. A ``|`` marks the cursor."""

import inspect
import re
from dataclasses import dataclass, field
from types import SimpleNamespace

import pytest
from jupyter_client.manager import run_kernel

from grading.authoring.kernel_setup import course_copy, environment
from grading.content.course import open_lab
from labkit import message
from labkit.course.program import editor_help

DECORATOR = '@exercise("9.4", into=Raft)  # about 5 lines\n'
METHOD = DECORATOR + "def on_anything(self, source):\n    "


@pytest.fixture(scope="module")
def kernel():
    """A real kernel in notebook 09b, which has loaded the solution of 9.1."""
    with (
        course_copy(open_lab("09"), "09b_log.ipynb", link_other_labs=True) as folder,
        environment(strict=False, cluster="recorded"),
        run_kernel(cwd=folder) as client,
    ):
        setup = 'from labkit import Node, exercise, use_answers\nfrom given import *\nuse_answers("9.1")'
        assert client.execute(setup, reply=True, timeout=60)["content"]["status"] == "ok"
        yield client


def ask(request, text, **options):
    return request(text.replace("|", ""), text.index("|"), reply=True, timeout=60, **options)["content"]


@pytest.mark.slow
@pytest.mark.parametrize(
    "above",
    [
        METHOD,
        "# é\n" + METHOD.replace("on_anything", "first") + "pass\n\n" + METHOD,
        '@exercise(\n    "9.4",\n    into = Raft,\n)\n# a note\ndef f(\n    self,\n):\n    ',
        DECORATOR + "def f(self: Raft):\n    ",
    ],
)
def test_tab_lists_attributes_and_methods_at_the_cursor(kernel, above):
    reply = ask(kernel.complete, above + "self.vot|\n    return")
    completed = [(above + "self.vot")[: reply["cursor_start"]] + match for match in reply["matches"]]
    assert above + "self.voted_for" in completed
    assert {"send", "voted_for"} <= {
        name.lstrip(".") for name in ask(kernel.complete, above + "self.|")["matches"]
    }


@pytest.mark.slow
def test_tab_elsewhere_is_unchanged(kernel):
    assert ask(kernel.complete, METHOD + "RequestVoteRe|")["matches"] == ["RequestVoteReply"]
    assert "Raft" in ask(kernel.complete, METHOD.replace("Raft", "Raf|"))["matches"]


@pytest.mark.slow
@pytest.mark.parametrize("above", [METHOD, "class NotRunYet(Node):\n    def on_start(self):\n        "])
@pytest.mark.parametrize("call", ["self.send(|", "self.send(self.id, |)", "self.se|nd"])
def test_shift_tab_shows_a_methods_signature_and_docstring(kernel, above, call):
    text = ask(kernel.inspect, above + call)["data"]["text/plain"]
    assert "send" in text.partition("Docstring")[0]
    assert "Send" in text.partition("Docstring")[2]


@pytest.mark.slow
@pytest.mark.parametrize("level", [0, 1])
def test_shift_tab_shows_no_solution(kernel, level):
    solution = open_lab("09").exercises["9.1"].solved
    name = solution.partition("def ")[2].partition("(")[0]
    text = ask(kernel.inspect, f"{METHOD}self.{name}(|", detail_level=level)["data"]["text/plain"]
    assert name in text
    assert solution.strip().splitlines()[-1].strip() not in re.sub(r"\x1b\[[\d;]*m", "", text)
    assert "Source" not in text
    assert not ask(kernel.inspect, METHOD + "self.no_such_method(|")["found"]


def test_after_an_error_the_kernel_answers_the_original_request(monkeypatch):
    kernel = SimpleNamespace(
        do_complete=lambda *request: request, do_inspect=lambda *request: {"found": False, "for": request}
    )
    editor_help.explain_self(SimpleNamespace(kernel=kernel, user_ns={"Raft": object}))
    monkeypatch.setattr(editor_help, "METHOD", None)
    monkeypatch.setattr(editor_help, "OWNER", None)
    code = METHOD + "self.send("
    assert kernel.do_complete(code, len(code)) == (code, len(code))
    assert kernel.do_inspect(code, len(code), 1, ())["for"] == (code, len(code), 1, ())


def test_a_message_class_shows_its_fields_before_and_after_its_first_use():
    @message
    class Vote:
        term: int
        granted: bool = field(default=True, kw_only=True)

    class Plain(Vote):
        pass

    @dataclass(frozen=True)
    class Signed(Vote):
        signer: str

    @message
    class Price:
        cents: int

        def __init__(self, euros):
            object.__setattr__(self, "cents", euros * 100)

    for _ in range(2):
        assert [str(inspect.signature(cls)) for cls in (Vote, Plain, Signed, Price)] == [
            "(term: int, *, granted: bool = True)",
            "(term: int, *, granted: bool = True)",
            "(term: int, signer: str, *, granted: bool = True)",
            "(euros)",
        ]
        assert (Vote(1).term, Plain(1).term, Signed(1, "n1").term, Price(1).cents) == (1, 1, 1, 100)


@pytest.mark.slow
@pytest.mark.parametrize("above", [METHOD, "class NotRunYet(Node):\n    def on_start(self):\n        "])
@pytest.mark.parametrize("method", ["storage.save", "storage.get", "random.choice", "peers.index"])
def test_shift_tab_knows_the_methods_of_a_nodes_services(kernel, above, method):
    text = ask(kernel.inspect, f"{above}self.{method}(|")["data"]["text/plain"]
    assert method.partition(".")[2] in text.partition("Docstring")[0]
    left_behind = kernel.execute(editor_help.SLOT_TYPES_NAME, reply=True, timeout=60, stop_on_error=False)
    assert left_behind["content"]["ename"] == "NameError"


@pytest.mark.slow
def test_the_storage_of_a_class_that_is_no_node_is_unknown(kernel):
    code = "class Notes(LogEntry):\n    def write(self):\n        self.storage.save(|"
    assert not ask(kernel.inspect, code)["found"]


@pytest.mark.slow
def test_a_course_error_is_shown_without_frames(kernel):
    error = kernel.execute("from labkit import check; check(9.5)", reply=True, timeout=60)["content"]
    assert (error["ename"], error["traceback"]) == ("CourseError", [error["evalue"]])
