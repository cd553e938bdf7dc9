"""Code that the whole kit uses, and that knows nothing about protocols.

``interpreter`` works around Python itself, ``state`` displays a node's state, and ``shell`` describes the
running notebook. ``errors`` has the error that is shown without a traceback.
"""
