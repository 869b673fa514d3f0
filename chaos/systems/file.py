"""The target file: a system's containers or hosts, their health checks, and the load."""

from __future__ import annotations

import hashlib
import posixpath
from collections.abc import Iterable
from ipaddress import IPv4Address, ip_network
from pathlib import Path
from typing import Annotated, Any, Literal

from pydantic import BeforeValidator, Field, WithJsonSchema, field_validator, model_validator

from blackstart._shared.documents import source
from blackstart._shared.documents.check import DocumentKind
from blackstart._shared.documents.problems import in_order, nearest, suggest
from blackstart._shared.documents.variables import Variables
from blackstart.errors import InputError
from blackstart.history import Model
from blackstart.machine import MachineNode
from blackstart.nodes import CLIENT
from blackstart.options import Strict
from blackstart.plugins import NAME_PATTERN
from chaos.alerts.settings import MonitorPlace, Server, or_url
from chaos.errors import FileProblems
from chaos.faults.fields import Duration, Exact, Selectors
from chaos.kubernetes.settings import Kubernetes
from chaos.playbook.load import SELECTOR
from chaos.playbook.probes import AlarmName
from chaos.playbook.questions import ADDRESS, Question, Url, Words, as_url
from chaos.systems.exploring import Exploring
from loadgen.clients import SHIPPED
from loadgen.clients.base import PASSWORD_VARIABLE
from loadgen.recorder import UNREAD_SHARE
from reports.judges.checkers.workloads.registry import DEFAULT, playable, workload_named

EXAMPLE = Path(__file__).with_name("example.yaml")
WORD_PATTERN = r"^[a-z0-9][a-z0-9_.-]{0,62}$"
NO_DATA = "none"
NODES_MAX = 200
JOURNEYS_MAX = 20
PLATFORMS = {"kubernetes": "workload"}
"""The sections that put all nodes on a platform, each with the field of a node that only it understands."""
CONTAINERS_ONLY = ("recheck", "data_shared_with", "data_overlaps")
"""The traits that only Docker's containers can have."""


def _loss_window(value: object) -> object:
    if isinstance(value, str) and value.isalpha() and value != "all":
        raise ValueError("write all, or the time before a fault whose writes may be lost, such as 1s")
    return "0s" if value == "all" else value


def _spared(value: object) -> str:
    try:
        return str(int(text) if (text := str(value)).isdecimal() and 0 < int(text) < 65536 else ip_network(text, False))
    except ValueError:
        raise ValueError("write a port such as 443, or an address or network such as 10.8.0.0/24") from None


Spared = Annotated[str, BeforeValidator(_spared), WithJsonSchema({"anyOf": [{"type": "string"}, {"type": "integer"}]})]
Word = Annotated[str, Field(pattern=WORD_PATTERN)]
LossWindow = Annotated[
    Duration,
    BeforeValidator(_loss_window),
    WithJsonSchema({"type": "string", "description": "all, or a duration such as 1s"}),
]
ONLY_DURABILITY = "none"
"""For ``consistency``: reads promise nothing, but no acknowledged write may be lost."""


class FilePatterns(Strict):
    """File patterns, relative to ``data``, for each place of ``bit-rot``."""

    btree: str = Field(default="*", description="the files that bit-rot damages by default")
    log: str | None = Field(default=None, description="those of 'place: log', such as wal/*")
    archive: str | None = Field(default=None, description="those of 'place: archive'")


class Traits(Strict):
    """Settings of a node, or of all nodes of a role."""

    data: str | None = Field(default=None, description="where its data volume is mounted; none if it keeps nothing")
    health: Question | None = None
    recheck: Duration | None = Field(
        default=None, gt=0, description="run a container's own health check this often while its health is awaited"
    )
    data_shared_with: list[Exact] | None = Field(
        default=None, description="services or containers that also mount its data, and lose power with it"
    )
    data_overlaps: list[Exact] | None = Field(
        default=None, description="its mount points that lie below data and keep their power, or show data again"
    )
    files: FilePatterns | None = None
    sidecars: list[str] | None = Field(default=None, description="services or containers that its faults may hit too")
    unit: str | None = Field(default=None, pattern=r"^\w[\w@:.-]*$", description="on a host: its systemd service")
    pidfile: str | None = Field(default=None, pattern="^/", description="instead of unit: the file with its process id")
    start: Words | None = Field(default=None, description="with pidfile: its start command, run as the SSH user")

    @field_validator("data")
    @classmethod
    def is_a_directory(cls, value: str | None) -> str | None:
        if value is None or value == NO_DATA:
            return value
        if not value.startswith("/") or not posixpath.normpath(value).strip("/"):
            raise ValueError(f"write the absolute path of a volume, such as /data, or {NO_DATA}")
        return posixpath.normpath(value)


class TargetRole(Traits):
    """Settings of a role. With ``leader``, its nodes are a replication group whose majority is protected."""

    leader: Question | None = None
    consistency: str | None = Field(default=None, description="the model for clients of these nodes, if it differs")
    read_only: bool = Field(default=False, description="whether their clients only read, as on a standby")


class TargetNode(Traits):
    """A target file's entry for one node, or for all containers of a scaled service."""

    service: str | None = Field(default=None, description="a service of the Compose project; by default, NAME")
    workload: str | None = Field(default=None, description="on Kubernetes, such as statefulset/etcd; by default, NAME")
    container: str | None = Field(default=None, description="alternatively, a container's name; of a pod, which one")
    labels: dict[str, Exact] = Field(default={}, description="alternatively, containers or pods with these labels")
    ssh: str | None = Field(default=None, pattern=r"^\w[\w@:./-]*$", description="alternatively, a host, as for ssh")
    address: IPv4Address | None = Field(
        default=None, description="the address that peers use, if not the SSH address; also with 'machine'"
    )
    settings: dict[str, Exact] = Field(default={}, description="with 'machine': settings for its plug-in")
    az: Word | None = Field(default=None, description="its zone; else the label blackstart.az, else a zone of its own")
    rack: Word | None = Field(default=None, description="else the label blackstart.rack")
    role: Word | None = Field(default=None, description="else the label blackstart.role, else NAME")


class OwnLoad(Strict):
    """The load during a game day. Paths are relative to the target file."""

    client: str | None = Field(
        default=None,
        pattern=rf"^.+\.py:\w+$|{NAME_PATTERN}|^({'|'.join(SHIPPED)})$",
        description=f"{', '.join(SHIPPED)}; or a blackstart.Client: FILE.py:CLASS, or the name of a plug-in",
    )
    settings: dict[str, str | int] = Field(default={}, description="for the client, such as port, user and database")
    urls: list[Url] = Field(default=[], description="instead of client: URLs to GET in turn")
    ports: dict[str | int, Annotated[str, Field(pattern=r"^[^:]+:\d{1,5}$")]] = Field(
        default={}, description="send the load for a port of localhost to ROLE:PORT, and refuse all other connections"
    )
    aliases: list[Exact] = Field(default=[], description="with ports: host names that stand for localhost")
    locustfile: str | None = Field(default=None, description="instead of client: any locustfile")
    journey: list[Exact] = Field(
        default=[], max_length=JOURNEYS_MAX, description="instead of client, and beside any urls: journey files"
    )
    signed_in: list[Annotated[Exact, Field(pattern="^/")]] = Field(
        default=[], description="paths on the host to GET in turn, with the login and headers of the first journey"
    )
    host: str | None = Field(
        default=None, description="where a journey writes, or Locust's --host; {address} stands for the first node's"
    )
    select: Selectors = Field(default=["all"], description="the nodes that clients connect to")
    follow_leader: Literal["writes", "all"] | None = Field(
        default=None, description="with client: the operations that go to the node that leads, among those of select"
    )
    timeout: Duration = Field(
        default=5.0,
        gt=0,
        description="after this, a client call's outcome is unknown and an HTTP request counts as failed",
    )
    workload: str | None = Field(
        default=None,
        pattern=rf"^({'|'.join(playable())})$|{NAME_PATTERN}",
        description=f"what the client is asked to do: {', '.join(playable())}, or a plug-in; by default, {DEFAULT}",
    )
    settle: Duration = Field(
        default=10.0,
        description="the time that lagging nodes get before the final reads, and others before a write is lost",
    )
    unread: float = Field(
        default=UNREAD_SHARE,
        ge=0,
        le=1,
        description="the share of a journey's writes that are first read at the end, so that no read has cached them",
    )

    def client_from(self, directory: Path) -> str:
        """The ``client`` setting with its file path resolved against ``directory``; empty if it is not set."""
        return str(directory / self.client) if self.client and ":" in self.client else self.client or ""

    @model_validator(mode="before")
    @classmethod
    def with_workload_of_client(cls, data: Any) -> Any:
        """Fill in the workload of a shipped client that has no registers."""
        if not isinstance(data, dict) or str(data.get("client")) not in SHIPPED:
            return data
        workload = SHIPPED[data["client"]].workload
        return data if workload == DEFAULT else {"workload": workload, **data}

    @field_validator("workload", mode="before")
    @classmethod
    def in_lower_case(cls, value: Any) -> Any:
        return value.strip().lower() if isinstance(value, str) else value

    @field_validator("workload")
    @classmethod
    def is_installed(cls, name: str | None) -> str | None:
        try:
            workload_named(name or DEFAULT)
        except InputError as error:
            raise ValueError(f"{error.message}. {error.hint}") from None
        return name

    @model_validator(mode="after")
    def is_one_load(self) -> OwnLoad:
        if sum(map(bool, (self.client, self.locustfile, self.urls or self.journey))) != 1:
            raise ValueError("give exactly one of client, locustfile, urls, journey; the last two also go together")
        if self.ports if self.client else self.settings:
            raise ValueError("'settings' belong to 'client', and 'ports' to 'urls', 'locustfile' and 'journey'")
        if self.follow_leader and not self.client:
            raise ValueError("'follow-leader' belongs to 'client'")
        if self.aliases and not self.ports:
            raise ValueError("'aliases' need 'ports'")
        if "password" in self.settings:
            raise ValueError(f"settings are stored with the run: give the password in the variable {PASSWORD_VARIABLE}")
        if not all(str(port).isdecimal() for port in self.ports):
            raise ValueError("write 'ports' like {8080: 'web:80'}")
        if any(ADDRESS in url for url in self.urls):
            raise ValueError("to request a node's own address, write localhost in 'urls' and add 'ports'")
        if self.client and self.client.endswith(".py"):
            raise ValueError("'client' names a file but no class: write FILE.py:CLASS")
        if self.host is not None and self.locustfile is None and not self.journey:
            raise ValueError("'host' belongs to 'locustfile' and 'journey'")
        if self.signed_in and not self.journey:
            raise ValueError("'signed-in' needs a 'journey', whose login it uses")
        if self.journey and self.host is None:
            raise ValueError("a journey needs the 'host' that it may write to, such as http://localhost:8080")
        if self.journey and self.host:
            as_url(self.host)
        return self


class TargetFile(Strict):
    """An externally deployed system. Only the nodes named here are ever touched."""

    version: Literal[1] = Field(default=1, description="of this format")
    compose: str | None = Field(default=None, min_length=1, description="only containers of this Compose project")
    labels: dict[str, Exact] = Field(default={}, description="only containers with all these labels")
    kubernetes: Kubernetes | None = None
    ssh_config: str | None = Field(default=None, description="for hosts: a file to use instead of ~/.ssh/config")
    spare: list[Spared] = Field(
        default=[], description="for hosts: ports and networks that network faults spare, such as a VPN's"
    )
    machine: str | None = Field(default=None, pattern=NAME_PATTERN, description="a plug-in that runs the nodes")
    system: str | None = Field(
        default=None, pattern=NAME_PATTERN, description="a plug-in that sets the system up and tears it down"
    )
    roles: dict[Word, TargetRole] = Field(default={})
    nodes: dict[Word, TargetNode] = Field(default={}, max_length=NODES_MAX)
    load: OwnLoad | None = None
    prometheus: Server | None = Field(
        default=None, description="yours, whose alerts are graded", json_schema_extra=or_url
    )
    alertmanager: Server | None = Field(
        default=None, description="with prometheus: for silences and inhibition", json_schema_extra=or_url
    )
    monitor: MonitorPlace | None = Field(
        default=None,
        description="your standing monitor, unless it is this user's and names this file in 'targets'",
        json_schema_extra=or_url,
    )
    pages: AlarmName | None = Field(
        default=None, description='with prometheus: the alerts that page somebody, such as {severity="page"}'
    )
    consistency: str | None = Field(
        default=None,
        description=f"the promised model, such as eventual, or {ONLY_DURABILITY}; by default, the workload's strongest",
    )
    durability: LossWindow | None = Field(
        default=None, description="all (the default), or the time before a fault whose writes may be lost, such as 1s"
    )
    explore: Exploring | None = None

    @model_validator(mode="after")
    def names_something(self) -> TargetFile:
        if not (self.compose or self.labels or self.nodes):
            raise ValueError("it names nothing: give 'compose', 'labels' or 'nodes'")
        if self.machine and not self.nodes:
            raise ValueError("'machine' needs 'nodes'")
        for section, field in PLATFORMS.items():
            if getattr(self, section) and (self.compose or self.machine or self.on_hosts or not self.nodes):
                raise ValueError(f"'{section}' needs 'nodes', and goes with none of 'compose', 'machine' and 'ssh'")
            if not getattr(self, section) and any(getattr(node, field) for node in self.nodes.values()):
                raise ValueError(f"a node's '{field}' needs the section '{section}'")
        for field in ("alertmanager", "pages"):
            if getattr(self, field) and not self.prometheus:
                raise ValueError(f"'{field}' needs 'prometheus'")
        if self.load and self.load.follow_leader and not any(role.leader for role in self.roles.values()):
            raise ValueError("load.follow-leader needs a role with a 'leader' probe")
        if self.spare and not self.on_hosts:
            raise ValueError("spare: it belongs to hosts, with 'ssh'")
        for name, node in self.nodes.items():
            container = self.compose or self.labels or node.service or node.container or node.labels
            if self.machine and (container or node.ssh):
                raise ValueError(f"nodes.{name}: with 'machine' a file names neither containers nor hosts")
            if node.settings and not self.machine:
                raise ValueError(f"nodes.{name}: 'settings' are for the plug-in that 'machine' names")
            if self.on_hosts and (container or not node.ssh):
                raise ValueError(f"nodes.{name}: a file names either hosts, each with 'ssh', or containers")
            if not (node.ssh or self.machine) and (node.address or node.unit or node.pidfile or node.start):
                raise ValueError(f"nodes.{name}: 'address', 'unit', 'pidfile' and 'start' belong to hosts, with 'ssh'")
            if node.service and not self.compose:
                raise ValueError(f"nodes.{name} names a service: name its project with 'compose'")
            as_long = [role for role in self.roles if abs(len(role) - len(node.role or "")) <= 1]
            if node.role and node.role not in self.roles and (near := nearest(node.role, as_long)):
                differ = f"nodes.{name} has the role '{node.role}', but 'roles' has '{near}'"
                raise ValueError(f"{differ}: is one of them misspelt? If not, add '{node.role}' to 'roles'")
        return self

    @model_validator(mode="after")
    def traits_suit_the_machine(self) -> TargetFile:
        if not (self.machine or self.kubernetes or self.on_hosts):
            return self
        for traits in (*self.roles.values(), *self.nodes.values()):
            for field in CONTAINERS_ONLY:
                if getattr(traits, field) is not None:
                    raise ValueError(f"'{field.replace('_', '-')}' belongs to Docker's containers")
        return self

    @model_validator(mode="after")
    def promises_can_be_checked(self) -> TargetFile:
        if self.makes_promises and self.load and self.load.journey:
            raise ValueError("a journey promises each write once, and its own 'within': leave the other promises out")
        if self.makes_promises and not (self.load and self.load.client):
            raise ValueError("only a client can check what is promised: add 'load: {client: FILE.py:CLASS}'")
        if not self.makes_promises:
            return self
        workload = workload_named(self.workload)
        known = workload.models
        if self.consistency == ONLY_DURABILITY:
            if "eventual" not in known or workload.keeps_writes_as is None:
                raise ValueError(f"consistency: '{ONLY_DURABILITY}' leaves nothing to check of a {self.workload}")
            if any(role.consistency for role in self.roles.values()):
                raise ValueError(f"consistency: '{ONLY_DURABILITY}' does not go with a model for a role")
            return self
        by_role = {f"roles.{name}.consistency": role.consistency for name, role in self.roles.items()}
        for field, text in {"consistency": self.consistency, **by_role}.items():
            if not text:
                continue
            try:
                name = Model.parse(text).name
            except InputError as error:
                raise ValueError(f"{field}: {error.message}. {error.hint}") from None
            if name not in known:
                choose = f"use one of {', '.join(known)}, or another load.workload"
                raise ValueError(f"{field}: the {self.workload} workload has no model '{text}': {choose}")
        if workload.reads_consume and any(role.consistency or role.read_only for role in self.roles.values()):
            raise ValueError("roles: every client of a queue changes it: remove 'consistency' and 'read-only'")
        if self.durability is not None and workload.keeps_writes_as is None:
            raise ValueError(
                f"durability: a {self.workload} does not show which write was lost: leave 'durability' out"
            )
        return self

    @property
    def workload(self) -> str:
        return (self.load.workload if self.load else None) or DEFAULT

    @property
    def makes_promises(self) -> bool:
        by_role = any(role.consistency or role.read_only for role in self.roles.values())
        return bool(by_role or self.consistency or self.durability is not None or (self.load and self.load.workload))

    def digest(self) -> str:
        """Identifies the file whose faults are to be healed, whatever it promises."""
        ignored: dict[str, Any] = dict.fromkeys(("system", "spare", "consistency", "durability"), True)
        ignored |= {"prometheus": True, "alertmanager": True, "pages": True, "explore": True}
        ignored |= {"roles": {"__all__": {"consistency", "read_only"}}}
        ignored["load"] = {"workload", "settle", "settings", "urls", "ports", "aliases", "journey", "follow_leader"}
        return hashlib.sha256(self.model_dump_json(exclude=ignored).encode()).hexdigest()

    @property
    def on_hosts(self) -> bool:
        return any(node.ssh for node in self.nodes.values())

    def node(self, name: str, written: TargetNode, role: str) -> MachineNode:
        """Build a :class:`MachineNode` from a node's entry in the target file. Raises :class:`InputError`."""
        if role == CLIENT:
            raise InputError(
                f"{name}: selectors keep the role '{CLIENT}' for load drivers", hint="Give it another role."
            )
        spec = self.traits(written, role)
        return MachineNode(
            name=name,
            role=role,
            az=spec.az or name,
            rack=spec.rack or "",
            address=str(spec.address or ""),
            port=spec.health.port() if spec.health else 0,
            data="" if spec.data in (None, NO_DATA) else str(spec.data),
            ssh=spec.ssh or "",
            settings=spec.settings | spec.model_dump(mode="json", exclude_none=True, exclude={"settings"}),
        )

    def refuse_unused_roles(self, nodes: Iterable[MachineNode]) -> None:
        used = sorted({node.role for node in nodes})
        for role in self.roles:
            if role not in used:
                raise InputError(f"roles.{role}: no node has this role{suggest(role, used)}")

    def traits(self, node: TargetNode, role: str) -> TargetNode:
        """The node, with unset fields inherited from its role."""
        general = self.roles.get(role, TargetRole())
        missing = [name for name in Traits.model_fields if getattr(node, name) is None]
        return node.model_copy(update={name: getattr(general, name) for name in missing})


_WORD = "is not understood: small letters, digits, '.', '-' and '_'"
KIND = DocumentKind(
    name="target file",
    model=TargetFile,
    about="a target file is a mapping with 'compose', 'labels' or 'nodes'",
    hints={
        "machine": "is not of the form vendor.machine",
        "system": "is not of the form vendor.system",
        "select": SELECTOR,
        "client": f"is not FILE.py:CLASS, nor one of {', '.join(SHIPPED)}",
        "load.workload": f"is not one of {', '.join(playable())}, nor of the form vendor.workload",
        "az": _WORD,
        "rack": _WORD,
        "role": _WORD,
    },
    elsewhere={"workload": "write load: {workload: NAME}"},
    others={"method": "a playbook", "write": "a journey", "zones": "a topology", "services": "a Compose file"},
)


def load(path: Path, variables: Variables | None = None) -> TargetFile:
    """Read and check a target file. Raises errors with exit code 2 that have every mistake and its line."""
    found, document = KIND.read(source.read_text(path), str(path), variables)
    if found is None or document.problems:
        hint = "'blackstart schema targets --fields' lists every field."
        raise FileProblems(str(path), in_order(document.problems), hint=hint)
    return found
