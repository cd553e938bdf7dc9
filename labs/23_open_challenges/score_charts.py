"""The two charts that compare a learner's attempts with the reference designs."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from baselines import LEVELS, Challenge, Result

from labkit.figures import CLIENT_COLOUR, NODE_COLOURS, enable, finished

WIDTH, HEIGHT = 260, 220
ATTEMPT_COLOUR = NODE_COLOURS[3]


def score_charts(challenge: Challenge, attempts: Sequence[Result]) -> Any:
    """Return the score of each attempt, and beside it the two costs."""
    alt = enable()
    own = [{"attempt": number, **result._asdict()} for number, result in enumerate(attempts, 1)]
    known = [{"design": level, **r._asdict()} for level, r in zip(LEVELS, challenge.baselines, strict=True)]
    yours, references = alt.Chart(alt.Data(values=own)), alt.Chart(alt.Data(values=known))
    path = {"point": {"color": ATTEMPT_COLOUR, "size": 60}, "color": ATTEMPT_COLOUR}
    label = {"align": "left", "color": CLIENT_COLOUR, "fontSize": 11}

    score = alt.Y("score:Q", title="score (log scale)", scale=alt.Scale(type="log", nice=False, padding=15))
    lines = references.encode(y=score)
    progress = (
        lines.mark_rule(color=CLIENT_COLOUR, strokeDash=[4, 3])
        + lines.mark_text(dx=4, **label).encode(x=alt.value(WIDTH), text="design:N")
        + yours.mark_line(**path).encode(x=alt.X("attempt:O", axis=alt.Axis(labelAngle=0)), y=score)
    )

    x, y = alt.X("first_cost:Q", title=challenge.costs[0]), alt.Y("second_cost:Q", title=challenge.costs[1])
    points = references.encode(x=x, y=y)
    costs = (
        points.mark_point(color=CLIENT_COLOUR, shape="square", size=130)
        + points.mark_text(dx=9, dy=-4, angle=330, **label).encode(text="design:N")
        + yours.mark_line(**path).encode(x=x, y=y, order="attempt:Q")
        + yours.mark_text(dy=14, color=ATTEMPT_COLOUR).encode(x=x, y=y, text="attempt:Q")
    )
    size = {"width": WIDTH, "height": HEIGHT}
    return finished(progress, own, "Your attempts", **size) | finished(costs, known, "The two costs", **size)
