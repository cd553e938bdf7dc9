"""The templates that turn each demonstration into one self-contained page."""

from pathlib import Path
from typing import Any

import jinja2

from labkit.figures.assets import module, stylesheet
from labkit.figures.display import script_text

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]


def page(name: str, **values: Any) -> str:
    """Render ``templates/NAME.html``. Templates can embed the kit's scripts and stylesheets."""
    environment = jinja2.Environment(
        loader=jinja2.FileSystemLoader(HERE / "templates"),
        autoescape=True,
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
    )
    environment.globals.update(module=module, stylesheet=stylesheet, script_text=script_text)
    return environment.get_template(f"{name}.html").render(name=name, **values)
