"""Render a static HTML page from a template. Every value is escaped."""

import base64
from functools import cache
from pathlib import Path
from typing import Any

import jinja2

TEMPLATES = Path(__file__).with_name("templates")


def render(template: str, **values: Any) -> str:
    """Render one of this package's templates."""
    return render_from(TEMPLATES, template, **values)


def render_from(folder: Path, template: str, /, **values: Any) -> str:
    """Render a template from `folder`. It may extend one from this package's ``templates/``."""
    return _environment(folder).get_template(template).render(**values)


def data_url(text: str, media_type: str) -> str:
    """Encode `text` as a data URL. An SVG image that is embedded this way cannot run scripts."""
    encoded = base64.b64encode(text.encode(errors="replace")).decode()
    return f"data:{media_type};base64,{encoded}"


@cache
def _environment(folder: Path) -> jinja2.Environment:
    environment = jinja2.Environment(
        loader=jinja2.FileSystemLoader([folder, TEMPLATES]),
        autoescape=True,
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.filters["points"] = lambda value: f"{round(value, 2):g}"
    return environment
