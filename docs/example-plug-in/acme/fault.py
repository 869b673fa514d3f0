"""A fault of several nodes. It works on every machine that can kill processes."""

from blackstart import Change, Effect, Fault, Kill, Options, step


class CascadeOptions(Options):
    gap_ms: int = 200  # 'gap-ms' in playbooks


class Cascade(Fault):
    """The targets crash one after the other, as when each one's load overwhelms the next."""

    name = "acme.cascade"
    takes = CascadeOptions
    verb = "crashed in a cascade"
    undone = "start the nodes again"
    requires = (Kill,)
    ends_process = True  # suspends restart policies meanwhile
    occupies = "process"

    def prepare(self, machine, spec, lease):
        def crash():
            for node in spec.targets:
                machine.kill([node])
                machine.sleep(self.options.gap_ms / 1000)

        return Change(crash, undo=[step("start", nodes=spec.targets)])

    def verify(self, machine, spec, lease):
        running = machine.running(spec.targets)
        return Effect.of(not running, f"{len(running)} of {len(spec.targets)} targets still run")
