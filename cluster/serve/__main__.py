"""``python -m cluster.serve [DATA] CLUSTER``: serves an embedded cluster, from its directory if it has one."""

import sys
from pathlib import Path

from cluster.runtime import state
from cluster.serve.kept import Kept
from cluster.serve.program import serve
from cluster.serve.service import Wishes

if __name__ == "__main__":
    *data, cluster_id = sys.argv[1:]
    record = state.load(cluster_id)
    if record is None:
        sys.exit(f"there is no record of a cluster {cluster_id}")
    kept = Kept(Path(data[0])) if data else None
    serve(record, wishes=Wishes() if kept is None else Wishes(kept.disks, keep=kept.keep))
