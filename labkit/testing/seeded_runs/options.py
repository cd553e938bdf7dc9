"""Validate the ``on=`` option of ``check`` and ``scenarios``, without importing what runs a scenario."""


def is_on_ray(on: str, **real_options: object) -> bool:
    """Return whether `on` selects real processes. Otherwise, none of `real_options` may be set."""
    if on not in ("here", "ray"):
        raise ValueError(f'on={on!r} is not valid; use on="here" or on="ray"')
    for name, value in real_options.items():
        if on == "here" and value is not None:
            raise TypeError(f'{name}= is only for a test on real processes. Remove it, or add on="ray"')
    return on == "ray"
