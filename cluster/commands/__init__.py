"""The commands that the database adds to ``blackstart``."""

from chaos.commands.registry import APPLICATIONS, SET_UP, Command


def _under_cluster(module: str, summary: str, *examples: str) -> Command:
    lines = [f"cluster {example}" for example in examples]
    return Command(SET_UP, f"cluster.commands.{module}", summary, lines, parent="cluster")


COMMANDS = {
    "serve": Command(
        APPLICATIONS,
        "cluster.commands.serve",
        "Serve a local DynamoDB for testing your application.",
        ["serve --port 8000 --accept-any-credentials", "serve --data kept/"],
        shortcut="cluster.commands.serving:shortcut",
    ),
    "sweep": Command(
        APPLICATIONS,
        "cluster.commands.sweep",
        "Rerun tests with a fault at each DynamoDB call.",
        ["sweep -- go test -count=1 ./..."],
    ),
    "cluster": Command(
        SET_UP,
        "cluster.commands.cluster.group",
        "Start, operate and stop a cluster of that database.",
        [
            "cluster up --topology small --runtime docker",
            "cluster list",
            "cluster status",
            "cluster deploy HEAD --batch zone",
            "cluster activate",
            "cluster grow --add storage=1,az=b",
            "cluster drain az=b",
            "cluster undrain az=b",
            "cluster replace-disk storage-b1",
            "cluster recover --dry-run",
            "cluster down",
        ],
        is_common=True,
    ),
    "load": _under_cluster("load", "Generate load against a cluster.", "load --rate 200 --seconds 30"),
    "access": _under_cluster(
        "access",
        "Manage users, policies and encryption keys.",
        "access show",
        "access create-access-key ann",
        "access delete-access-key ann KEY_ID",
        "access put-policy ann own-orders.json",
        "access delete-policy ann own-orders",
        "access delete-user ann",
        "access disable-key payments",
        "access enable-key payments",
    ),
    "scrub": _under_cluster("scrub", "Find and repair replicas that differ.", "scrub --disks --heal"),
    "backup": _under_cluster(
        "backups.backup",
        "Manage backups and point-in-time recovery.",
        "backup create orders --name nightly",
        "backup list",
        "backup delete orders nightly",
        "backup recovery orders --on",
    ),
    "restore": _under_cluster(
        "backups.restore",
        "Restore a table to a backup or a point in time.",
        "restore orders --backup nightly",
        "restore orders orders-before --at '5m ago'",
    ),
    "export": _under_cluster("backups.export_table", "Export a table, or its changes, to files.", "export orders out/"),
    "import": _under_cluster(
        "backups.import_table", "Import a table from JSON, Ion or CSV files.", "import orders orders.csv --key id"
    ),
    "bucket": _under_cluster(
        "backups.bucket",
        "Copy files to and from import and export buckets.",
        "bucket put people.csv my-bucket/in",
        "bucket get my-bucket/out exports/",
    ),
    "stream": _under_cluster(
        "stream", "Print the changes of a table as they happen.", "stream tail orders --from-start"
    ),
    "plants": _under_cluster("plants", "List the seeded bugs and the check that catches each.", "plants"),
}
