"""The Altair charts of the labs' measurements. ``labkit.figures.charts`` describes their inputs.

In a field, ":Q", ":O" and ":N" are Altair's codes for quantitative, ordinal and nominal data.

Read the shared ``chart_parts`` and ``measurement`` first, and then any of ``time_charts``,
``throughput_charts``, ``load``, ``trade_off_charts``, ``message_chart`` and ``log_chart``.
"""
