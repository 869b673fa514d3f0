"""Surveys an audit's private copy without any fault: its services, a load that reaches them, its workers and data."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import partial
from itertools import chain
from statistics import mode

from blackstart._shared import timekeeping
from blackstart.errors import Deviation
from chaos.audit.controls import scope
from chaos.audit.controls.baseline import FlawWithoutFault, refuse_flaws
from chaos.audit.copy.container import Container, each_container
from chaos.audit.copy.project import declared_links
from chaos.audit.copy.startup import declared_ports, protocols
from chaos.audit.data.durability import durability_gaps
from chaos.audit.data.store_discovery import StoreDiscovery, message_of, usage_of, with_purpose
from chaos.audit.data.volumes import Changed, VolumeSurvey, changed_data
from chaos.audit.data.workers import Workers
from chaos.audit.discovery.alerting import find_monitoring
from chaos.audit.judging.errors import errors_of
from chaos.audit.judging.explanations import log_excerpt, software_in, usual_shapes
from chaos.audit.judging.observation import Observation
from chaos.audit.load import choosing
from chaos.audit.load.browsing import origin_of, without_query
from chaos.audit.load.choosing import Candidate
from chaos.audit.load.finding import RouteFinder
from chaos.audit.load.journeys import DoublesWrites, Trials
from chaos.audit.load.reach import Reach, Use
from chaos.audit.load.requesting import errors_at, orders_for, pages_of
from chaos.audit.model import stores
from chaos.audit.model.layout import Layout, Link, Service, Store, Traffic
from chaos.audit.planning import gaps
from chaos.audit.planning.gaps import Gap
from chaos.audit.planning.series import BASELINE
from chaos.audit.playing.runner import Runner
from loadgen import urls
from loadgen.clients.base import Usage
from reports.judges.harm.baseline import SUFFERERS_MIN, Request, RequestCounts, are_stray
from reports.rundir.clock import boot_s

LONGER_BASELINE_S = 30.0
LAST_LINES = 8
"""Of a service that has ended. A job may have got over an earlier error, as while it waited for its database."""
EPHEMERAL_PORTS = 32768
"""The first of the ports that change with every start."""


class BaselineFails(Deviation):
    """Raised if an audit's private copy does not work even without a fault. ``run`` is the game day that shows it."""

    def __init__(self, why: str, log: str, baseline: Observation) -> None:
        super().__init__(f"the copy does not work even without a fault: {why}", hint=log or None)
        self.run = baseline.run
        self.was_host_busy = baseline.host.was_busy


class Discovery:
    """Starts an audit's private copy, and finds its services, load and data, which become the runner's layout.

    ``gaps`` collects what no experiment can test.
    """

    def __init__(self, runner: Runner) -> None:
        self.gaps: list[Gap] = []
        self.baseline = Observation()
        self.baseline_s = 0.0
        """How long its game day took."""
        self._runner = runner
        self._sandbox = runner.sandbox
        self._unasked: set[str] = set()
        """The URLs that the user has not named."""

    def run(self, wanted: Traffic, load_found: Callable[[Traffic], None] = lambda traffic: None) -> None:
        """Raises :class:`Deviation` if the copy does not work. ``load_found`` is told before the baseline."""
        self._sandbox.say("starting the copy")
        self._runner.times.begin("first start")
        startup = self._runner.start()
        self._runner.times.begin("discovery")
        for _ in range(len(self._sandbox.project.services) + 1):
            self._sandbox.say("looking at ports, data stores and connections")
            self.gaps.clear()
            self._runner.layout = Layout(self._services(wanted), wanted)
            self._find_load()
            load_found(self._runner.layout.traffic)
            loaded_wall_s = timekeeping.wall_s()
            self._play_baseline()
            if not self._has_changed():
                break
            startup.run()
        self._learn_from_baseline()
        self._look_at_data(changed_data(self._sandbox, loaded_wall_s))
        self._look_at_monitoring()
        layout, declared = self._runner.layout, declared_links(self._sandbox.project)
        layout.callers_and_caches = scope.callers_and_caches(layout, declared, self._sandbox.servers)

    def identify(self) -> None:
        """Only start the copy and find its services, with the logins of its stores. Raises :class:`Deviation`."""
        self._sandbox.say("starting the copy")
        self._runner.start()
        self._runner.layout = Layout(self._services(Traffic()), Traffic())

    # Services.

    def _services(self, wanted: Traffic) -> dict[str, Service]:
        """Those that keep running."""
        services = {name: self._service(name, containers) for name, containers in self._sandbox.running().items()}
        sidecars = {sidecar: name for name, service in services.items() for sidecar in service.sidecars}
        self.gaps += [gaps.of_sidecar(name, owner) for name, owner in sidecars.items()]
        for name in sorted(self._sandbox.project.services.keys() - services.keys() - sidecars.keys()):
            last_lines = self._sandbox.output(name, LAST_LINES) if name in self._sandbox.containers() else ""
            self.gaps.append(gaps.of_exited(name, last_lines, publishes=name in wanted.services()))
        if not services:
            raise Deviation("no service of the project keeps running")
        return services

    def _has_changed(self) -> bool:
        """Whether a job has ended since the services were looked at, or one that declares no port has opened one."""
        running, services = self._sandbox.running(), self._runner.layout.services
        if running.keys() != services.keys():
            return True
        portless = [name for name, service in services.items() if not service.port]
        return any(self._kind_and_port(name, running[name][0])[1] for name in portless)

    def _service(self, name: str, containers: list[Container]) -> Service:
        container = containers[0]
        kind, port = self._kind_and_port(name, container)
        store = None
        if kind and port:
            store = StoreDiscovery(self._sandbox, name, container).store(kind, port)
        elif kind:
            self.gaps.append(Gap(f"writes:{name}", f"{name} has a data store's image, but does not listen"))
        software = software_in(self._sandbox.project.services[name].get("image", ""), container)
        sidecars = tuple(dict.fromkeys(one.service for one in self._sandbox.sidecars_of(containers)))
        return Service(len(containers), bool(container.health_check), port, store, software=software, sidecars=sidecars)

    def _kind_and_port(self, name: str, container: Container) -> tuple[str, int]:
        """The kind of store in a container, if any, and its main port; 0 if it does not listen."""
        declared = declared_ports(self._sandbox, name, container)
        listening = self._sandbox.listening(container)
        ports = [port for port in listening if port in declared or port < EPHEMERAL_PORTS]
        ports.sort(key=lambda port: port not in declared)
        return stores.identify(
            self._sandbox.kind_by_image(name), dict(zip(ports, protocols(self._sandbox, container, ports), strict=True))
        )

    # The load.

    def _find_load(self) -> None:
        layout = self._runner.layout
        for_users = {name: service for name, service in layout.services.items() if name not in self._sandbox.servers}
        finder = RouteFinder(self._sandbox, for_users, layout.traffic)
        finder.find()
        self.gaps += finder.gaps
        traffic = finder.traffic
        trials = Trials(self._sandbox, traffic, self._runner.timeout_s)
        if traffic.journeys:
            self._sandbox.say("trying the journeys")
            try:
                traffic = trials.proven(traffic, self.gaps)
            except DoublesWrites as error:
                raise FlawWithoutFault("duplicate", f"{error}.") from None
            traffic = trials.signed_in(traffic, finder.refused)
            for path in traffic.signed_in:
                self.gaps.remove(finder.refused[traffic.host + path])
            finder.follow_entries()  # a journey's setup may have done what the front page has asked for
        ports_in_use = {
            port: (name, inside) for port, (name, inside) in traffic.ports.items() if name in layout.services
        }
        layout.traffic = replace(traffic, ports=ports_in_use)
        reach = Reach(self._sandbox, list(filter(layout.store_of, layout.services)))
        if len(layout.services) > 1:
            reach.measure_idle()
        layout.idle = reach.idle
        self._choose_routes([*finder.entries, *finder.candidates], reach, self._measure_journeys(trials, reach))
        layout.spare_urls = [*finder.broken, *layout.spare_urls]

    def _measure_journeys(self, trials: Trials, reach: Reach) -> float:
        """Returns the time that one write of each takes, with one request for each page in their session."""
        layout = self._runner.layout
        if not layout.traffic.journeys:
            return 0.0
        use = trials.use(reach)
        layout.write_links, layout.round_trips, round_s = use.links, use.round_trips, use.took_s
        layout.write_rate = choosing.write_rate(round_s)
        for path in layout.traffic.signed_in:
            round_s += trials.use_of_page(reach, next(iter(layout.traffic.journeys)), path).took_s
        return round_s

    def _choose_routes(self, candidates: Sequence[Candidate], reach: Reach, journeys_s: float) -> None:
        layout = self._runner.layout
        traffic = layout.traffic
        # A journey's setup may have changed what works.
        errors = errors_at(self._sandbox, traffic, [candidate.url for candidate in candidates])
        candidates = [candidate for candidate in candidates if candidate.url not in errors]
        orders = orders_for(self._sandbox, traffic)
        uses: dict[str, Use] = {}
        for url in dict.fromkeys([*traffic.urls, *(candidate.url for candidate in candidates)]):
            uses[url] = reach.of(partial(self._sandbox.transport.error_at, url, orders))
        reached = layout.write_links.union(*(uses[url].links for url in traffic.urls))
        served = {origin_of(url) for url in (*traffic.urls, traffic.host) if url}
        chosen = choosing.chosen(candidates, uses, reached, served)
        self._unasked = {candidate.url for candidate in chosen if candidate.source != "entry"}
        layout.traffic = replace(traffic, urls=tuple(dict.fromkeys([*traffic.urls, *(one.url for one in chosen)])))
        health_urls = {candidate.url for candidate in chosen if candidate.source == "health"}
        routes = urls.routes_of(list(layout.traffic.urls))
        layout.links_of_route = {route: uses[url].links for route, url in routes.items()}
        layout.health_routes = {route for route, url in routes.items() if url in health_urls}
        round_s = journeys_s + sum(uses[url].took_s for url in layout.traffic.urls)
        layout.route_rate = choosing.route_rate(round_s, has_journeys=bool(traffic.journeys))
        unused = [one.url for one in candidates if one.source == "page" and one not in chosen]
        layout.spare_urls = choosing.spare(unused, uses, layout.route_rate)

    def _play_baseline(self) -> None:
        """A route of the audit's own choice may fail under load, as at a rate limit. The load then goes without it."""
        layout = self._runner.layout
        self._sandbox.say("watching the copy without a fault")
        began_s = boot_s()
        self.baseline = self._runner.play(BASELINE, 1.0)
        self.baseline_s = boot_s() - began_s
        routes = urls.routes_of(list(layout.traffic.urls))
        failing = {url for route, url in routes.items() if errors_of(self.baseline.requests.get(route, ()))}
        if not failing & self._unasked:
            self._tell_stray_errors_from_others()
            return
        kept = {url: route for route, url in routes.items() if url not in failing & self._unasked}
        layout.traffic = replace(layout.traffic, urls=tuple(kept))
        # A route's name has its host only if there are several.
        renamed = {kept[url]: route for route, url in urls.routes_of(list(kept)).items()}
        layout.links_of_route = {new: layout.links_of_route[old] for old, new in renamed.items()}
        layout.health_routes = {new for old, new in renamed.items() if old in layout.health_routes}
        self._play_baseline()

    def _tell_stray_errors_from_others(self) -> None:
        """One or two errors of a route are too few for that, so more requests are sent."""
        counts = [len(errors_of(requests)) for requests in self.baseline.requests.values()]
        if not self.baseline.trouble and any(0 < count < SUFFERERS_MIN for count in counts):
            self._sandbox.say("some requests have failed; watching for longer")
            self.baseline = self._runner.play(BASELINE, 1.0, LONGER_BASELINE_S)

    def _learn_from_baseline(self) -> None:
        """Add to the layout how the project behaves without a fault. Raises :class:`Deviation` if it does not work."""
        layout, baseline = self._runner.layout, self.baseline
        refuse_flaws(baseline, self._runner.layout)
        working = {route: sent for route, sent in sorted(baseline.requests.items()) if _works(sent)}
        requests = list(chain.from_iterable(baseline.requests.values()))
        why = _why_unwell(baseline)
        if not why and layout.traffic and not working:
            why = _why_no_route_works(requests)
        if why:
            why = why.rstrip(".") + self._sandbox.project.redact(_what_was_asked(baseline, layout.traffic))
            suspects = [*baseline.services.down, *layout.traffic.services(), *layout.services]
            raise BaselineFails(why, log_excerpt(baseline.logs, suspects, or_else_the_end=True), baseline)
        layout.baseline = working
        if requests:
            layout.availability = sum(not request.error for request in requests) / len(requests)
        layout.links = dict.fromkeys(self._connections(), 0.0) | dict(baseline.rates)
        layout.pages = pages_of(self._sandbox, layout.traffic)
        layout.write_links &= layout.links.keys()
        for route in sorted(baseline.requests.keys() - working.keys()):
            _, _, path = route.partition(" ")
            self.gaps.append(Gap(f"route:{path}", f"{route} has errors even without a fault"))
        has_application = any(service.store is None for service in layout.services.values())
        has_broken_routes = any(gap.what.startswith("route:") for gap in self.gaps)
        if has_application and not layout.traffic and not has_broken_routes:
            self.gaps.append(Gap("routes", "no port speaks HTTP, so no route is tested"))

    def _connections(self) -> Iterator[Link]:
        """The open connections between services, which include those that carry nothing at present."""
        services = self._sandbox.services_by_address()
        for container in each_container(self._sandbox.running()):
            name, ports = container.service, self._sandbox.listening(container)
            callers = set()
            for connection in self._sandbox.sockets(container):
                if connection.port in ports and connection.peer in services:
                    callers.add(services[connection.peer])
            for caller in sorted(callers - {name}):
                yield caller, name

    # What only the load has shown.

    def _with_purpose(self, name: str, store: Store) -> Store:
        usage = Usage()
        try:
            usage = usage_of(self._sandbox, name, store)
        except Exception as error:  # each driver has its own
            self.gaps.append(gaps.of_workers(name, message_of(error, self._sandbox)))
        return with_purpose(self._sandbox, name, store, usage)

    def _look_at_data(self, changed_by_load: set[Changed]) -> None:
        layout = self._runner.layout
        for name, service in layout.services.items():
            store = service.store and self._with_purpose(name, service.store)
            layout.services[name] = replace(service, store=store, usual_lines=usual_shapes(self._sandbox.output(name)))
        watch = Workers(self._sandbox, layout)
        watch.find()
        self.gaps += [gaps.of_workers(queue, why) for queue, why in watch.unobservable.items()]
        survey = VolumeSurvey(self._sandbox, layout, changed_by_load)
        survey.run()
        self.gaps += survey.gaps
        self.gaps += durability_gaps(self._sandbox, layout)
        workers = {worker for worker, _ in layout.consumers | layout.pollers}
        for name, service in layout.services.items():
            has_image = bool(self._sandbox.kind_by_image(name))
            is_pooler = layout.is_pooler(name) and not has_image
            if service.store is not None and not layout.has_client(name):
                self.gaps.append(gaps.of_writes(name, service.store, is_pooler=is_pooler))
            if not (service.port or service.has_health_check or has_image or name in workers):
                self.gaps.append(gaps.of_health(name))
        self.gaps += gaps.of_load(layout, declared_links(self._sandbox.project))

    def _look_at_monitoring(self) -> None:
        for number, gap in enumerate(self.gaps):
            if not self._sandbox.servers.keys().isdisjoint(gap.what.split(":")[1:]):
                self.gaps[number] = gaps.of_monitoring(gap)
        found = find_monitoring(self._sandbox, self._runner.layout)
        if isinstance(found, Gap):
            self.gaps.append(found)
        else:
            self._runner.layout.monitoring = found


def _works(requests: Sequence[Request]) -> bool:
    failed = len(errors_of(requests))
    return failed < len(requests) and are_stray(RequestCounts(len(requests), failed))


def _why_unwell(baseline: Observation) -> str:
    if baseline.trouble:
        return baseline.trouble
    for name, trouble in baseline.services.down.items():
        return f"{name}: {trouble.text}"
    if baseline.journey is not None and baseline.journey.result != "ok":
        return baseline.journey.why
    return ""


def _what_was_asked(baseline: Observation, traffic: Traffic) -> str:
    """A clause with the full URL and the response of a route that has failed, or else with where the load went."""
    routes = urls.routes_of(list(traffic.urls))
    at_host = f" at {traffic.host}" if traffic.host else ""
    for route, requests in baseline.requests.items():
        if errors := errors_of(requests):
            asked = f"GET {without_query(routes[route])}" if route in routes else route + at_host
            return f"; {asked} got: {mode(errors)}"
    return f"; the load was sent{at_host}" if at_host else ""


def _why_no_route_works(requests: Sequence[Request]) -> str:
    for request in requests:
        if request.error:
            return f"requests fail: {request.error}"
    return "the load sent no request"
