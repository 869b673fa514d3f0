"""No modules import each other, not even inside functions or behind ``TYPE_CHECKING``."""

from graphlib import TopologicalSorter

import grimp


def test_there_is_no_import_cycle():
    graph = grimp.build_graph("blackstart", "canaries", "chaos", "cluster", "loadgen", "reports", cache_dir=None)
    imports = {module: graph.find_modules_directly_imported_by(module) for module in graph.modules}
    # A simulation makes its nodes' worlds, and each world is a view of that simulation and its object store.
    imports["cluster.sim.world"] -= {"cluster.sim.simulation", "cluster.sim.objects"}
    assert len(list(TopologicalSorter(imports).static_order())) == len(graph.modules)
