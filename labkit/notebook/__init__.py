"""Integration with Jupyter.

``front_end`` talks to the JupyterLab extension in ``labextensions``. ``saving`` is the server extension, and
``html_export`` cleans an exported page.
"""
