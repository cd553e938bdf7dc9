"""``show_source`` says which class a method belongs to."""

import ast

from labkit import Client, Node, show_source
from labkit.loading.sections import Section


def test_methods_are_shown_under_their_own_class(capsys):
    listing = show_source(Section, Node.send, Node.broadcast, Client.fail, show_source)
    tree = ast.parse(capsys.readouterr().out if listing is None else listing.data)
    functions = {
        top.name: [one.name for one in top.body if isinstance(one, ast.FunctionDef)] for top in tree.body
    }
    assert functions == {
        "Section": ["__post_init__", "running", "is_reference"],
        "Node": ["send", "broadcast"],
        "Client": ["fail"],
        "show_source": [],
    }


class Declared(Node):
    def on_start(self):
        self.term = 0

    def __display__(self, show):
        show.field("term")

    def on_timer(self, name):
        self.term += 1


def test_a_class_is_shown_without_its_declaration_for_reports(capsys):
    listing = show_source(Declared)
    (shown,) = ast.parse(capsys.readouterr().out if listing is None else listing.data).body
    assert [method.name for method in shown.body] == ["on_start", "on_timer"]
