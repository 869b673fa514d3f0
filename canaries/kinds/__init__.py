"""The kinds of check, one in each module: what its entries in a watch file look like, and how they are probed.

:mod:`canaries.watch.registry` finds them.
"""
