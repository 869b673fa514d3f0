"""The commands that the database adds to ``blackstart``."""

from chaos.commands.registry import APPLICATIONS, DATABASE, Command

COMMANDS = {
    "serve": Command(
        APPLICATIONS,
        "cluster.gameday.commands.serve",
        "Serve a local DynamoDB for testing your application.",
        shortcut="cluster.gameday.commands.serving:shortcut",
    ),
    "sweep": Command(APPLICATIONS, "cluster.gameday.commands.sweep", "Rerun tests with a fault at each DynamoDB call."),
    "cluster": Command(DATABASE, "cluster.gameday.commands.cluster.group", "Start, inspect and stop a cluster."),
    "load": Command(DATABASE, "cluster.gameday.commands.load", "Generate load against a cluster."),
    "access": Command(DATABASE, "cluster.gameday.commands.access", "Manage users, policies and encryption keys."),
    "scrub": Command(DATABASE, "cluster.gameday.commands.scrub", "Find and repair replicas that differ."),
    "backup": Command(
        DATABASE, "cluster.gameday.commands.backups.backup", "Manage backups and point-in-time recovery."
    ),
    "restore": Command(
        DATABASE, "cluster.gameday.commands.backups.restore", "Restore a table to a backup or a point in time."
    ),
    "export": Command(
        DATABASE, "cluster.gameday.commands.backups.export_table", "Export a table, or its changes, to files."
    ),
    "import": Command(
        DATABASE, "cluster.gameday.commands.backups.import_table", "Import a table from JSON, Ion or CSV files."
    ),
    "bucket": Command(
        DATABASE, "cluster.gameday.commands.backups.bucket", "Copy files to and from import and export buckets."
    ),
    "stream": Command(DATABASE, "cluster.gameday.commands.stream", "Print the changes of a table as they happen."),
    "plants": Command(
        DATABASE, "cluster.gameday.commands.plants", "List the seeded bugs and the check that catches each."
    ),
}
