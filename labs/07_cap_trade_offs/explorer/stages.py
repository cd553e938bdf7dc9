"""What each step of the tour shows below the guide: one picture, its lesson, and the new terms."""

from __future__ import annotations

from labkit.figures import clean, tag, themed_image

from . import page, race, worlds
from .drawing import WIDTH
from .geometry import MAP_HEIGHT
from .lessons import availability, consistency, has_both_rises
from .maps import draw_regions
from .page import button, element
from .regions import ASIA, NAMES
from .replay import Replay
from .session import Session, Side
from .tour import Tour

WIPE_MS = 3000
QUESTION = "A customer in Singapore asks for the price. What do you do?"
OPTIONS = {"answer": "Answer €3 now", "wait": "Wait until I hear from the others"}


def stage(tour: Tour, *, is_answered: bool = False) -> str:
    """The view of the tour's current step. Its conclusions wait until the picture has stopped moving.

    If the step's question `is_answered`, the view shows the learner's choice instead of the buttons.
    """
    session, stop = tour.session, tour.stop
    if stop is None:
        return element("div", _regions(session, NAMES), class_="cx-opening")
    replay = Replay(side.scene for side in session.sides)
    if tour.guide.is_running:
        return element("div", page.maps(session, Replay()))

    match stop.name:
        case "choice" if is_answered:
            picture, end_ms = _answer(session, tour.choice), 0
        case "choice":
            picture, end_ms = _question(session), 0
        case "proof":
            picture, end_ms = _proof(tour.choice), 0
        case "verdict":
            picture, end_ms = _comparison(session), 0
        case "race":
            picture, end_ms = _races(session), WIPE_MS
        case _:
            picture, end_ms = page.maps(session, replay), replay.end_ms
    conclusions = [page.columns(map(_rises, session.sides))] if stop.name == "heal" else []
    if tour.conclusion:
        conclusions.append(element("div", clean(tour.conclusion), class_="cx-lesson lk-callout"))
    conclusions += [
        element("div", [element("b", f"{term}: "), clean(text)], class_="cx-term")
        for term, text in stop.terms
    ]
    parts = [element("div", picture), element("div", conclusions, class_="cx-conclusion", aria_live="polite")]
    return element("div", parts, style=f"--end:{end_ms}ms")


def _regions(session: Session, visible: tuple[str, ...]) -> str:
    """The shop's situation, whichever store it uses."""
    prices = {region: "€3" if region in visible else "?" for region in NAMES}
    words = ", ".join(f"{region} {price}" for region, price in prices.items())
    size = f"0 44 {WIDTH} {MAP_HEIGHT - 44}"
    return tag("svg", draw_regions(session, prices), viewBox=size, role="img", aria_label=words)


def _question(session: Session) -> str:
    options = [
        element("b", QUESTION),
        *(button(text, "tour", choice, class_="lk-primary") for choice, text in OPTIONS.items()),
    ]
    return element(
        "div", [_regions(session, ASIA), element("div", options, class_="cx-choice")], class_="cx-question"
    )


def _answer(session: Session, choice: str) -> str:
    words = [element("b", QUESTION), f"You chose: {OPTIONS[choice]}." if choice else ""]
    parts = [_regions(session, ASIA), element("div", words, class_="cx-chosen")]
    return element("div", parts, class_="cx-question")


def _comparison(session: Session) -> str:
    """Each store's strips, above its answers to CAP's two questions."""
    stores = []
    for side in session.sides:
        parts = [page.heading(side), page.strips(session, side)]
        questions = {"Consistent?": consistency(side), "Available?": availability(side)}
        for question, (text, is_refuted) in questions.items():
            answer = (
                page.banner(f"✕ No: {text}", False)
                if is_refuted
                else page.banner(f"In this run, {text}", None)
            )
            parts.append(element("div", [element("b", question), answer]))
        stores.append(element("div", parts, class_="cx-store cx-results"))
    return page.columns(stores) + page.strip_legend()


def _proof(choice: str) -> str:
    """The two worlds, above a table of everything that Singapore could do."""
    both = worlds.two_worlds()
    headings = [
        "If Singapore…",
        *(f"World {n}: the price is {world.price}" for n, world in enumerate(both, 1)),
    ]
    options = {
        f"answers {answer.price}": [
            page.banner("✓ right", True) if answer is world else page.banner("✕ wrong: not consistent", False)
            for world in both
        ]
        for answer in both
    }
    options["waits"] = [page.banner("✕ not available", False)] * 2
    chosen = {"answer": "answers €3", "wait": "waits"}.get(choice)
    rows = [[element("th", text, scope="col") for text in headings]]
    for option, cells in options.items():
        name = element("th", option + " (your choice)" * (option == chosen), scope="row")
        rows.append([name, *(element("td", cell) for cell in cells)])
    table = element("table", [element("tr", row) for row in rows])
    return element("div", [themed_image(worlds.svg(), worlds.DESCRIPTION), table], class_="cx-worlds")


def _rises(side: Side) -> str:
    """The two price rises as a sum, beside the price that the store has ended with."""
    amsterdam, _, singapore = side.user_requests[1:4]
    rises = [
        rise for rise, write in ((1, amsterdam), (2, singapore)) if write and write.status == "acknowledged"
    ]
    total, prices = f"€{3 + sum(rises)}", set(side.replicas.values())
    text = (
        f"Acknowledged: €3{''.join(f' + €{rise}' for rise in rises)} = {total}."
        if rises
        else "No rise was acknowledged."
    )
    if len(rises) == 2 and amsterdam and singapore and singapore.start_ms < amsterdam.end_ms:
        text = "€4 was still waiting when €5 was sent, so either may win."
    if len(prices) > 1 or prices & {"?", "–"}:
        return page.banner(text, None)
    if prices == {total}:
        return page.banner(f"{text} Stored: {total} ✓", True)
    is_lost = has_both_rises(side) and bool(side.report.lost_values)
    return page.banner(f"{text} Stored: {prices.pop()}{' ✕' * is_lost}", False if is_lost else None)


def _races(session: Session) -> str:
    races = [race.race_of(side) for side in session.sides]
    window_ms = max([1, *(each.end_ms for each in races if each)])
    stores = []
    for side, each in zip(session.sides, races, strict=True):
        drawn = "A client is still busy with an earlier request."
        if each:
            drawn = tag("svg", race.draw_race(each, window_ms), viewBox=f"0 0 {race.WIDTH} {race.HEIGHT}")
        stores.append(element("div", [page.heading(side), drawn], class_="cx-store cx-race"))
    legend = "Both are drawn to the same scale. Arrow: the update to Singapore. Thin lines: messages that a request waited for."
    return "".join(stores) + element("div", [legend, page.REPLAY], class_="cx-legend")
