"""Nothing of the original's survives in the Compose file of its copy."""

import json
import os

import pytest
import yaml

from blackstart.errors import InputError
from chaos.audit.copy.bound_volumes import with_bound_volumes
from chaos.audit.copy.document import Copy, boot_mark
from chaos.audit.copy.policy import refusals
from chaos.audit.copy.project import Port, Project, load, normalized, read_output
from chaos.audit.copy.storage import Storage
from chaos.audit.copy.trimming import trimmed
from chaos.audit.docker.sandbox import refuse_unsafe
from chaos.machines.agent.targetops.volumes import copy_tree, survey_tree
from tests.helpers.programs import needs


@pytest.fixture
def project(tmp_path):
    return lambda text, **how: Project(
        "shop", tmp_path, normalized(yaml.safe_load(text.replace("HERE", str(tmp_path))), **how)
    )


def documents(project, declared=None):
    copy, storage = Copy(project, "bs000000"), Storage(project, declared or {}, project.directory / "copy")
    return copy.for_images(), copy.for_running(storage, dict.fromkeys(storage.disks, "/dev/loop99")), storage


@pytest.mark.parametrize(
    "setting",
    [
        "network_mode: host", "network_mode: container:db", "pid: host", "ipc: host", "uts: host", "userns_mode: host",
        "cgroup_parent: x", "privileged: true", "devices: [/dev/sda]", "volumes_from: [container:db]", "gpus: all",
        "external_links: [db]", "cap_add: [SYS_ADMIN]", "cap_add: [ALL]", "security_opt: [seccomp=unconfined]",
        "volumes: [/var/run/docker.sock:/s:ro]", "volumes: [/:/host:ro]", "volumes: [/var/lib:/host:ro]",
        "volumes: [{type: npipe, target: /p}]", "use_api_socket: true", "post_start: [{privileged: true}]",
        "build: {context: ., network: host}", "secrets: [outside]", "a_key_of_the_future: 1",
        "deploy: {resources: {reservations: {devices: [{count: 1}]}}}",
    ],
)  # fmt: skip
def test_what_could_reach_out_is_refused_by_name(project, setting):
    text = (
        "secrets: {outside: {external: true}}\nservices:\n  good: {image: x, privileged: false}\n  bad:\n    " + setting
    )
    with pytest.raises(InputError, match=f"(?s)private:\n  bad: {setting.partition(':')[0]}.*--skip bad"):
        refuse_unsafe(project(text))
    refuse_unsafe(project(text, skip=["bad"]))
    copied, (left_out,) = trimmed(project(text))
    assert (left_out.service, list(refusals(copied))) == ("bad", [])


@pytest.mark.parametrize(
    ("setting", "is_refused"),
    [
        ("network_mode: host", False), ("privileged: true", False), ("cap_add: [CHOWN, SYS_ADMIN]", False),
        ("volumes: [/var/run/docker.sock:/s, /:/host:ro]", False), ("build: {context: ., network: host}", False),
        ("deploy: {resources: {reservations: {devices: [{count: 1}]}}}", False), ("a_key_of_the_future: 1", False),
        ("volumes_from: [db]", True), ("secrets: [outside]", True), ("network_mode: none", True),
        ("runtime: runsc", True), ("security_opt: [seccomp=strict.json]", True),
    ],
)  # fmt: skip
def test_a_service_that_is_needed_loses_only_its_unsafe_settings(project, setting, is_refused):
    text = f"""
        secrets: {{outside: {{external: true}}}}
        services:
          db: {{image: postgres}}
          app: {{image: x, depends_on: {{db: {{condition: service_started}}}}, {setting}}}"""
    copied, (left_out,) = trimmed(project(text))
    assert (list(copied.services), left_out.id) == (["db", "app"], "settings:app")
    assert any(refusals(copied)) == is_refused


SOCKET = "volumes: [/var/run/docker.sock:/var/run/docker.sock]"


@pytest.mark.parametrize(
    ("services", "kept"),
    [
        (f"app: {{ports: [80]}}, tests: {{ipc: host}}, restarter: {{{SOCKET}}}", ["app"]),
        (f"app: {{links: [edge]}}, edge: {{image: 'traefik:3', ports: [80], {SOCKET}}}", ["app"]),
        (f"dashboard: {{ports: [80], {SOCKET}}}, updater: {{{SOCKET}}}, db: {{image: redis}}", ["dashboard", "db"]),
        ("app: {links: [vpn]}, vpn: {links: [tun], privileged: true}, tun: {pid: host}", ["app", "vpn", "tun"]),
        ("app: {}, media: {network_mode: host, volumes: [library:/library]}", ["app", "media"]),
        ("mail: {}, app: {ports: [80], volumes: [data:/d, /var/run/docker.sock:/s]}", ["mail", "app"]),
        ("db: {image: postgres}, admin: {}, app: {network_mode: host}", ["db", "admin", "app"]),
        ("app: {}, e2e: {build: {context: .}, ipc: host}, own: {build: {context: .}, ipc: host}", ["app", "own"]),
        (f"only: {{image: watchtower, {SOCKET}}}", ["only"]),
    ],
)
def test_the_application_and_what_it_needs_stay(project, services, kept):
    copied, _ = trimmed(project(f"services: {{{services}}}"))
    assert (list(copied.services), list(refusals(copied))) == (kept, [])


def test_what_is_left_out_takes_neither_an_image_nor_a_limit_with_it(project):
    copied, _ = trimmed(project("""services:
        tests: {build: {context: /src}, image: acme/app, privileged: true}
        web:
          image: acme/app:latest
          ports: [80]
          deploy: {resources: {limits: {memory: 1G}, reservations: {devices: [{count: 1}]}}}
    """))  # fmt: skip
    (web,) = copied.services.values()
    assert (web["build"], web["deploy"]) == ({"context": "/src"}, {"resources": {"limits": {"memory": "1G"}}})


def test_a_small_volume_that_stands_for_a_directory_is_copied(project, tmp_path):
    for name in ("settings", "empty"):
        (tmp_path / name).mkdir()
    (tmp_path / "settings" / "app.ini").touch()
    bound = with_bound_volumes(project("""
        services:
          web: {image: x, volumes: ["settings:/etc/app", "empty:/data", "devices:/host"]}
          db: {image: postgres, volumes: ["settings:/pg"]}
        volumes:
          settings: {driver_opts: {type: none, o: bind, device: HERE/settings}}
          empty: {driver_opts: {type: none, o: bind, device: HERE/empty}}
          devices: {driver_opts: {type: none, o: bind, device: /dev}}
    """))  # fmt: skip
    kinds = [mount["type"] for service in bound.services.values() for mount in service["volumes"]]
    assert kinds == ["bind", "volume", "volume", "volume"]


@pytest.mark.parametrize(
    "text", ["0x" + "ab" * 20, "2024-01-01T10:00:00", "2024-13-45", "=", "1:30", "no", "0_1", "<<"]
)
def test_what_compose_prints_without_quotes_stays_text(text):
    assert read_output(f"A: {text}\nretries: 3\ncpus: 0.5\ninit: true\nunset: null\n") == {
        "A": text, "retries": 3, "cpus": 0.5, "init": True, "unset": None,
    }  # fmt: skip


def test_a_shared_volume_gets_one_disk(project):
    text = """services:
        web: {image: x, volumes: ["data:/data", "/scratch"]}
        proxy: {image: x, volumes: ["data:/srv:ro"]}
        worker: {image: x, scale: 2, volumes: ["jobs:/jobs", "/own"]}"""
    storage = documents(project(text))[2]
    assert [storage.disks_of(name) for name in ("web", "proxy", "worker")] == [
        ["/data", "/scratch"],
        [],
        ["/jobs", "/own"],
    ]
    assert storage.sharers("worker", "/own") == []
    assert storage.sharers("worker", "/jobs") == [("worker", "/jobs", True)]
    assert storage.sharers("web", "/data") == [("proxy", "/srv", False)]
    replicas = [[mount["source"] for mount in mounts] for mounts in storage.mounts_by_replica("worker")]
    assert replicas == [["disk-worker-0", "disk-worker-1"], ["disk-worker-0", "disk-worker-1.1"]]
    assert storage.anonymous_disks == ["disk-web-1", "disk-worker-1", "disk-worker-1.1"]
    assert storage.mounts_by_replica("web") == []


def test_names_drivers_and_addresses_are_replaced(project):
    images, running, _ = documents(project("""
        name: theirs
        services:
          web:
            build: {context: /src, tags: [theirs], cache_to: [theirs]}
            image: theirs/web
            container_name: front
            labels: {traefik.rule: theirs}
            logging: {driver: theirs}
            pull_policy: theirs
            dns: [theirs]
            ports: ["80:80"]
            networks: {back: {ipv4_address: theirs}, edge: {}}
            volumes: ["data:/data", "shared:/shared"]
            depends_on: {skipped: {condition: theirs}}
          worker: {image: "theirs/web:latest", volumes: ["shared:/shared"]}
          skipped: {image: theirs}
          debug: {image: theirs, profiles: [debug]}
        networks:
          back: {name: theirs, driver: theirs, ipam: {config: [{subnet: theirs}]}}
          edge: {name: theirs, external: true}
        volumes:
          data: {name: theirs, driver: theirs, driver_opts: {device: theirs}}
          shared: {name: theirs, external: true}
    """, skip=["skipped"]))  # fmt: skip
    for word in ("theirs", "external", "container_name", "ports"):
        assert word not in json.dumps([images, running])
    web, worker = running["services"].values()
    assert web["image"] == worker["image"]
    assert web["networks"]["back"] == {"aliases": ["front"]}


def test_directories_have_disks_that_overlap_as_the_originals_do(project, tmp_path):
    for name in ("app/static", "app/pg", "conf"):
        (tmp_path / name).mkdir(parents=True)
    (tmp_path / "link").symlink_to(tmp_path / "app")
    text = """services:
        web: {image: x, volumes: [HERE/link:/app]}
        proxy: {image: x, volumes: [HERE/app/static:/srv:ro, HERE/conf:/conf:ro, HERE/absent:/absent:ro]}
        db: {image: postgres, volumes: [HERE/app/pg:/pg/]}
        cache: {image: redis, tmpfs: /scratch}"""
    storage = documents(project(text), {"db": ["/pg"], "cache": ["/data", "/scratch"]})[2]
    assert [storage.disks_of(name) for name in ("web", "db", "cache")] == [["/app", "/app/static"], ["/pg"], ["/data"]]
    assert storage.sharers("web", "/app/static") == [("proxy", "/srv", False)]
    assert list(storage.disks.values()) == [f"{tmp_path}/app", f"{tmp_path}/app/static", f"{tmp_path}/app/pg", ""]
    sources = [mount["source"] for mount in storage.mounts["proxy"][1:]]
    assert sources == [f"{tmp_path}/conf", f"{tmp_path}/copy/0-absent"]


@pytest.mark.parametrize(
    ("web", "other", "targets"),
    [
        ("HERE:/app", "HERE/file:/file", ["/app", "/app/file"]),
        ("HERE:/app", "HERE/file:/file:ro", ["/app"]),
        ("HERE:/app, /app/media", "HERE/media/small:/small", ["/app", "/app/media"]),
        ("HERE:/app, HERE/media:/app/media", "HERE/media:/srv", ["/app", "/app/media"]),
        ("HERE:/app:ro", "HERE/media:/srv", ["/app", "/app/media"]),
        ("HERE:/app:ro", "HERE/absent:/srv", ["/app"]),
    ],
)
def test_a_service_sees_within_its_directory_what_another_mounts(project, tmp_path, web, other, targets):
    (tmp_path / "media/small").mkdir(parents=True)
    (tmp_path / "file").touch()
    storage = documents(project(f"services: {{web: {{volumes: [{web}]}}, other: {{volumes: [{other}]}}}}"))[2]
    assert [mount["target"] for mount in storage.mounts["web"]] == targets
    assert all(mount.get("read_only", False) == web.endswith(":ro") for mount in storage.mounts["web"])


@pytest.mark.parametrize(("for_compose_1", "option"), [(False, {"create_host_path": False}), (True, None)])
def test_docker_may_create_the_source_of_no_bind_mount(project, tmp_path, for_compose_1, option):
    shop = project("services: {web: {image: x, volumes: [HERE:/conf:ro]}}")
    copy = Copy(shop, "bs000000", for_compose_1=for_compose_1)
    mounts = copy.for_running(Storage(shop, {}, tmp_path / "copy"), {})["services"]["web"]["volumes"]
    options = {mount["source"]: mount.get("bind") for mount in mounts}
    assert options == {str(tmp_path): option, boot_mark(copy.id): option}


def test_a_copy_keeps_modes_and_links_but_no_pipe(tmp_path):
    (source := tmp_path / "source").mkdir(mode=0o700)
    (source / "run").touch(mode=0o750)
    (source / "link").symlink_to(tmp_path)
    assert survey_tree(str(source), 10)["special"] == ""
    os.mkfifo(source / "pipe")
    assert survey_tree(str(source), 10)["special"] == "pipe"
    copy_tree(str(source), str(copy := tmp_path / "copy"))
    assert sorted(os.listdir(copy)) == ["link", "run"]
    assert [(copy / it).lstat().st_mode for it in (".", "run", "link")] == [
        (source / it).lstat().st_mode for it in (".", "run", "link")
    ]


def test_secrets_are_redacted(project):
    text = """services:
        web: {environment: {API_TOKEN: ab$$cd, URL: "pg://me:hunter2@db/x", MODE: fast,
                            A: "Host=db;Password=first;", B: "u:second@tcp(db)/x", C: "?password=third&ssl=1"},
              command: [x, --requirepass, sesame]}"""
    assert project(text).redact("ab$cd hunter2 sesame first second third fast") == "*** " * 6 + "fast"


@needs("docker-compose")
@pytest.mark.long
def test_compose_applies_overrides_variables_and_profiles(tmp_path):
    (tmp_path / ".env").write_text("PORT=81\nCOMPOSE_PROFILES=on\nCOMPOSE_PROJECT_NAME=shop\n")
    (tmp_path / "compose.yaml").write_text("""services:
        web: &web {image: x, ports: ["127.0.0.1:${PORT}:80", "53:53/udp", "99"]}
        extra: {image: x, profiles: ["on"]}
        debug: {<<: *web, profiles: [debug]}""")
    (tmp_path / "compose.override.yaml").write_text("services: {web: {volumes: [./data:/data]}}")
    project = load([tmp_path / "compose.yaml"])
    assert (project.name, set(project.services)) == ("shop", {"web", "extra"})
    assert set(project.ports()) == {Port("web", 80, 81), Port("web", 99, 0)}
    assert project.services["web"]["volumes"][0]["source"] == str(tmp_path / "data")
