"""Reads the journal entries of earlier releases, which had one format for each fault.

A fault may be active across an upgrade, and its undo must still run.
"""

from __future__ import annotations

from blackstart.change import Step, step
from blackstart.errors import PlatformError
from chaos.nemesis.journal import JournalEntry


def legacy_steps(entry: JournalEntry) -> list[Step]:
    undo = entry.undo
    match entry.kind:
        case _ if "victims" in undo:
            victims = undo["victims"]
            steps = {node: [*victim["undo"], *victim.get("revival", ())] for node, victim in victims.items()}
            return [step("on_nodes", steps=steps), *[step("revive", nodes=list(victims))] * undo["boots"]]
        case "power-off":
            return [
                step("finish_power_off", processes=undo["processes"]),
                step("delete_table", table=undo["table"]),
                step("power_on", nodes=undo["nodes"], stagger_s=undo["boot_stagger_s"], marked=undo["marked"]),
            ]
        case "partition":
            inside = step("delete_node_tables", nodes=list(undo.get("inside", ())), table=undo["table"])
            return [step("delete_table", table=undo["table"]), inside]
        case "restart":
            return [step("start", nodes=undo["nodes"])]
        case "disk-full":
            remove = step("remove_file", nodes=undo["nodes"], file=undo["file"])
            return [remove, step("revive", nodes=undo["nodes"]), remove]
        case "restart-policy":
            return [step("set_policies", policies=undo["policies"])]
        case "drain":
            return [step("undrain", nodes=undo["nodes"])]
        case "api-fault":
            return [step("end_api_fault", routers=undo["routers"], fault=undo["fault"])]
        case "bit-rot":
            return []
    raise PlatformError(f"there is no fault '{entry.kind}' in this version of Blackstart")
