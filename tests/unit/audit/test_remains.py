"""What the disaster of a restore leaves of a project's bind mounts."""

import subprocess

import pytest

from blackstart.errors import InputError
from chaos.audit.copy.project import Project, normalized
from chaos.audit.copy.storage import Storage
from chaos.audit.rehearsals.remains import remains_of
from chaos.machines.agent.targetops.volumes import copy_tree

TRACKED = (".gitignore", "code/app.py", "config/site.ini", "config/deep/more.ini", "nginx.conf")
OTHERS = ("config/secret.key", "config/notes", "data/a/order", "token")


def git(directory, *arguments):
    subprocess.run(["git", *arguments], cwd=directory, check=True, capture_output=True)


@pytest.fixture
def folder(tmp_path):
    for name in (*TRACKED, *OTHERS, "../outside/file"):
        path = tmp_path / "shop" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("*.key")
    return tmp_path / "shop"


@pytest.fixture
def checkout(folder):
    git(folder, "init")
    git(folder, "add", *TRACKED)
    return folder


def project_with(directory, *mounts):
    """Each mount is a path, perhaps with ``:ro``, and has a service of its own."""
    services = {}
    for number, mount in enumerate(mounts):
        path, colon, mode = mount.partition(":")
        services[f"s{number}"] = {"volumes": [f"{(directory / path).resolve()}:/mount{colon}{mode}"]}
    return Project("shop", directory, normalized({"services": services}))


def left_of(directory, *mounts, keep=()):
    """The paths that stay of the first mount, or ``all``."""
    remains = remains_of(project_with(directory, *mounts), keep)
    source = str((directory / mounts[0].partition(":")[0]).resolve())
    return "all" if source in remains.whole else sorted(remains.reduced[source])


@pytest.mark.parametrize("mode", ["", ":ro"])
@pytest.mark.parametrize(
    ("path", "left"),
    [("code", "all"), ("config", ["deep/more.ini", "site.ini"]), ("data", []), ("nginx.conf", "all"), ("token", [])],
)
def test_what_git_tracks_survives(checkout, path, mode, left):
    assert left_of(checkout, path + mode) == left


def test_an_ignored_file_does_not_survive(checkout):
    (checkout / "code" / "secret.key").touch()
    assert left_of(checkout, "code") == ["app.py"]


def test_nor_does_an_untracked_file_of_a_submodule(checkout):
    library = checkout / "library"
    library.mkdir()
    (library / "tracked").touch()
    git(library, "init")
    git(library, "add", ".")
    git(library, "-c", "user.name=a", "-c", "user.email=a@example.com", "commit", "-m1")
    git(checkout, "submodule", "add", "./library")
    assert left_of(checkout, "library") == "all"
    (library / "secret.key").touch()
    assert left_of(checkout, "library") == ["tracked"]


@pytest.mark.parametrize(
    ("mounts", "left"),
    [
        (["config:ro"], "all"),
        (["config"], []),
        (["config:ro", "config"], []),
        (["config:ro", "."], []),
        (["token"], []),
    ],
)
def test_without_a_repository_only_what_no_container_can_write_to_survives(folder, mounts, left):
    assert left_of(folder, *mounts) == left


def test_so_it_is_outside_the_repository_and_without_the_program(checkout, monkeypatch):
    assert [left_of(checkout, mount) for mount in ("../outside:ro", "../outside")] == ["all", []]
    monkeypatch.setenv("PATH", "")
    assert [left_of(checkout, mount) for mount in ("data:ro", "code")] == ["all", []]


def test_the_backup_file_can_keep_more(checkout):
    assert left_of(checkout, "data", keep=["./data/"]) == "all"
    assert left_of(checkout, "data/a", keep=["data"]) == "all"
    assert left_of(checkout, "config", keep=["config/secret.key"]) == ["deep/more.ini", "secret.key", "site.ini"]
    with pytest.raises(InputError, match="dat is in no bind mount"):
        left_of(checkout, "data", keep=["dat"])
    with pytest.raises(InputError, match=r"config/secret\.pem does not exist"):
        left_of(checkout, "config", keep=["config/secret.pem"])


def test_the_report_names_the_mounts_as_the_user_does(checkout):
    project = project_with(checkout, "code", ".", "data", "missing")
    remains = remains_of(project, ())
    assert remains.in_words() == "of the bind mounts, ./code and 5 paths of ./ survived, and nothing of ./data survived"
    assert [remains.reduced_mounts_of(project, name) for name in ("s0", "s2", "")] == [[], ["./data"], []]
    assert remains_of(project_with(checkout, "missing"), ()).in_words() == ""
    assert "./config/secret.key" in remains_of(project_with(checkout, "config"), ["config/secret.key"]).in_words()


def test_a_read_only_mount_is_copied_only_if_it_loses_something(checkout, tmp_path):
    project = project_with(checkout, "code:ro", "config:ro", "data")
    intact = Storage(project, {}, tmp_path / "files")
    reduced = intact.reduced_to(remains_of(project, ()).reduced)
    sources = [reduced.mounts[name][0]["source"] for name in ("s0", "s1")]
    assert sources == [str(checkout / "code"), str(reduced.copies[str(checkout / "config")])]
    assert (reduced.disks, reduced.remains[str(checkout / "data")]) == (intact.disks, [])
    assert (intact.copies, intact.remains) == ({}, {})


@pytest.mark.parametrize(
    ("only", "copied"),
    [
        ([], []),
        (["data"], ["data", "data/a", "data/a/order"]),
        (["config/deep/more.ini", "token", "gone"], ["config", "config/deep", "config/deep/more.ini", "token"]),
    ],
)
def test_only_the_named_paths_are_copied(folder, tmp_path, only, copied):
    copy_tree(str(folder), str(copy := tmp_path / "copy"), only=only)
    assert (copy.is_dir(), sorted(str(path.relative_to(copy)) for path in copy.rglob("*"))) == (True, copied)


@pytest.mark.parametrize(("only", "text"), [(None, "*.key"), ([], "")])
def test_a_single_file_that_is_lost_is_copied_empty(folder, tmp_path, only, text):
    copy_tree(str(folder / "token"), str(tmp_path / "copy"), only=only)
    assert (tmp_path / "copy").read_text() == text
