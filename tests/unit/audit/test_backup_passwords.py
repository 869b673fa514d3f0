"""A password in a step of a backup reaches the container, but no message and no plan."""

from types import SimpleNamespace

import pytest

from blackstart._shared.masking.known import redacted
from blackstart._shared.masking.position import without_passwords
from chaos.actions import Planned
from chaos.audit.copy.document import Copy
from chaos.audit.copy.project import Project
from chaos.audit.copy.release import Release
from chaos.audit.rehearsals.rehearsal import Setting
from chaos.audit.rehearsals.restore import Restore
from chaos.playbook.rehearsals import RestoreBackupAction
from tests.helpers.in_process.audits import LAYOUT, sandbox_with


@pytest.mark.parametrize(
    "shown",
    [
        "PGPASSWORD=*** pg_dump -p 5432 shop",
        "export MYSQL_PWD=***; mysqldump shop",
        "mysqldump -uroot -p*** shop > /backup/shop.sql",
        "mariadb-dump --password=*** shop",
        "mongodump -u root -p *** --archive=/backup/a",
        "mongorestore --password *** --archive=/backup/a",
        "redis-cli -h cache -a *** save",
        "pg_dump postgres://shop:***@db/shop",
        "curl -u admin:*** localhost/dump",
        "etcdctl --user=root:*** snapshot save /backup/s",
        "sqlcmd -U sa -P *** -Q backup",
        "gpg --passphrase *** -c a && AWS_SECRET_ACCESS_KEY=*** restic backup",
    ],
)
@pytest.mark.parametrize("password", ["hunter2", "pw", "'open $esame;'", '"a b"c'])
def test_a_password_is_masked_by_its_place(shown, password):
    if "://" in shown:
        password = password.replace(" ", "@")
    assert without_passwords(shown.replace("***", password)) == shown


@pytest.mark.parametrize(
    "shown", ["curl -H 'Authorization: Bearer ***' localhost", "curl -u 'a:***' b", 'su -c "mysqldump -p*** shop"']
)
def test_a_password_is_masked_within_quotes(shown):
    assert without_passwords(shown.replace("***", "hunter2")) == shown


@pytest.mark.parametrize(
    "command",
    [
        "mkdir -p /backup/a && cp -a /data /backup/a && tar -pxf a",
        "pg_dump --no-password shop -p5432",
        'mysqldump -p"$MYSQL_ROOT_PASSWORD" shop; mkdir -pv a',
        "PGPASSWORD=${DB_PASSWORD} psql postgres://shop:$PASSWORD@db",
        'PGPASSWORD="$(cat /run/secrets/db)" restic --password-file /run/secrets/restic backup',
    ],
)
def test_a_command_without_a_password_is_shown_as_it_is(command):
    assert without_passwords(command) == command


def test_only_the_container_gets_the_passwords(tmp_path):
    step = {"service": "db", "run": "mysqldump -phunter2 shop | encrypt of-the-project"}
    action = RestoreBackupAction.model_validate(
        {"action": "restore-backup", "with": {"backup": [step], "restore": [step]}}
    )
    planned = action.complete(Planned._make([None] * len(Planned._fields)), [])
    commands, events = [], []
    sandbox = sandbox_with(
        project=SimpleNamespace(redact=lambda text: redacted(text, ["of-the-project"]), sidecars=dict),
        run_shell=lambda service, command, *_: commands.append(command) or (False, "hunter2 is refused"),
        newer=Release.of(Copy(Project("shop", tmp_path, {"services": {}}), "bs0"), {}, tmp_path),
        stop_containers=list,
    )
    restore = Restore(Setting(sandbox, LAYOUT, LAYOUT.traffic, 1.0, 1.0), action.with_)
    restore.join(SimpleNamespace(emit=lambda kind, **fields: events.append(fields)), None)
    assert not restore._restore(action.with_.restore)
    assert commands == [step["run"]]
    assert events == [{"text": "in db: mysqldump -p*** shop | encrypt ***"}]
    assert [check.result for check in restore.checks] == ["failed"]
    assert "hunter2" not in f"{planned} {restore.checks}"
