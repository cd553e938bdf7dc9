"""What the kit needs from Jupyter itself.

``shell`` describes the running notebook, and ``front_end`` talks to the JupyterLab extension in
``labextensions``. ``saving`` is the server extension, and ``html_export`` cleans an exported page.
"""
