"""Code that the whole kit uses, and that knows nothing about protocols.

``interpreter`` works around Python itself, ``state`` displays a node's state, and ``errors`` has the error
that is shown without a traceback.
"""
