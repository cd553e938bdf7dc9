"""Read a question as a student does: from its text, its tables and the geometry of its figures."""

import re
from math import dist
from xml.etree import ElementTree

from labkit.course.study.question_format import Figure, Table


def typed(text):
    return int(text) if re.fullmatch(r"\d+", text) else text


def find(pattern, text):
    """Return the groups of the first match of `pattern` in `text`, with numbers converted to integers.

    If the pattern has only one group, return that group instead of a tuple.
    """
    match = re.search(pattern, text)
    assert match, f"{pattern!r} is not in {text!r}"
    groups = tuple(map(typed, match.groups()))
    return groups[0] if len(groups) == 1 else groups


def only(values):
    """Assert that all values are equal, and return that value. A mismatch means an ambiguous question."""
    distinct = set(values)
    assert len(distinct) == 1, f"expected one possible answer, found {distinct}"
    return distinct.pop()


class Page:
    """The printed content of a question, without its answers or the generator's raw data."""

    def __init__(self, question):
        self.text = " ".join(item for item in question.body if isinstance(item, str))
        self.tables = [item for item in question.body if isinstance(item, Table)]
        self.drawings = [Drawing(item) for item in question.body if isinstance(item, Figure)]
        self.prompts = [part.prompt for part in question.parts]
        self.options = [part.options for part in question.parts]

    def rows(self, table=0):
        return [tuple(map(typed, row)) for row in self.tables[table].rows]

    def columns(self, table=0):
        """Return the records of a table that has one record per column, omitting the label column."""
        lines = [self.tables[table].header, *self.tables[table].rows]
        return [tuple(map(typed, column)) for column in zip(*lines, strict=True)][1:]


class Drawing:
    """The labels and shapes of a figure."""

    def __init__(self, figure):
        self.description = figure.description
        self._elements = list(ElementTree.fromstring(figure.svg))
        self.labels = [(typed(e.text), float(e.get("x")), float(e.get("y")) - 5) for e in self._all("text")]

    def _all(self, tag):
        return [element for element in self._elements if element.tag.endswith("}" + tag)]

    def label_near(self, point, pattern):
        fitting = [label for label in self.labels if re.fullmatch(pattern, str(label[0]))]
        return min(fitting, key=lambda label: dist(label[1:], point))[0]

    def boxes(self):
        """Return the (left, right, vertical centre) of each outlined rectangle."""
        sizes = [
            [float(e.get(name)) for name in ("x", "y", "width", "height")]
            for e in self._all("rect")
            if e.get("stroke")
        ]
        return [(x, x + width, y + height / 2) for x, y, width, height in sizes]

    def circles(self):
        return [(float(e.get("cx")), float(e.get("cy"))) for e in self._all("circle")]

    def arrows(self):
        """Return the (tail, head) points of each black line that ends in an arrowhead."""
        heads = {tuple(map(float, e.get("points").split()[0].split(","))) for e in self._all("polygon")}
        lines = [re.findall(r"[\d.]+", e.get("d")) for e in self._all("path") if e.get("stroke") == "black"]
        ends = [((float(a), float(b)), (float(c), float(d))) for a, b, c, d in lines]
        return [(tail, head) for tail, head in ends if head in heads]
