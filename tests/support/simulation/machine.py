"""The state machine that chooses the events of a fleet's life."""

from random import Random
from typing import TYPE_CHECKING

from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, rule

from tests.support.simulation.database import DATABASE
from tests.support.simulation.events import CACHE
from tests.support.simulation.history import Event
from tests.support.simulation.project import MISTYPED

if TYPE_CHECKING:
    from tests.support.simulation.search import Search

NAMES = ("shop", "blog", "wiki", "db")
VARIABLES = ("API_KEY", "PAY_KEY")
RPM_HOSTS = ("", "", "", "", "b,c", "s1,s2,s3,a,b,c")
REVISIONS = ("1", "2.el9", "3")
# A host takes about so many steps in a deploy.
STEPS_OF_HOST = 8


class FleetLife(RuleBasedStateMachine):
    """One rule chooses the events by weight. With a rule for each, Hypothesis spends a short run on two or three."""

    def __init__(self, search: Search) -> None:
        super().__init__()
        self.search = search

    @initialize()
    def first_deploy(self):
        # Hypothesis repeats parts of earlier examples, which would spend the events on equal histories.
        self.random = Random(f"{self.search.seed} {self.search.count}")  # noqa: S311 - not a secret
        self.fleet = self.search.begin(servers=self.random.choice((1, 1, 3)), rpm=self.random.choice(RPM_HOSTS))
        self.project = self.fleet.project
        if self._chance(0.7):
            self._happen("name_fleet")
        if not self.search.keeps_hosts and self._chance(0.3):
            self._happen("add_cache", self._placement(CACHE))

    # Hypothesis takes larger numbers also from the modules that are loaded, and then a seed would not repeat a run.
    @rule(number=st.integers(0, 99))
    def next_day(self, number: int):
        self.random.seed(f"{self.random.random()} {number}")
        weights = {
            self.good_release: 3,
            self.bad_release: 4,
            self.add_or_remove_application: 3,
            self.rename_or_move_application: 3,
            self.change_secret_or_variable: 3,
            self.upgrade_consul_or_add_host: 2,
            self.host_goes_down: 3,
            self.deploy_or_status: 2,
            self.rollback: 2,
            self.hotfix: 2,
            self.outdated_checkout: 2,
        }
        if not self.search.keeps_hosts:
            weights |= {self.host_is_lost: 3, self.retire_client: 1, self.move_data: 2, self.staging_slips: 2}
            weights |= {self.replaced_host_returns: 2, self.disk_is_missing: 1}
        (happen,) = self.random.choices(list(weights), list(weights.values()))
        happen()

    def good_release(self):
        if self.project.rpm_hosts and self._chance(0.3):
            self._happen("change_revision", self.random.choice(REVISIONS))
        self._edit("release", self._application())

    def bad_release(self):
        name = self._application()
        self._edit("release", name, fails_on=self.random.choice(["*", *self.project.hosts_of(name)]))

    def hotfix(self):
        """Install a new package by hand on some hosts or on all; sometimes it fails, or is an earlier one."""
        is_earlier = self._chance(0.2) and self._happen("check_out", self.random.randint(1, 3))
        if not is_earlier:
            self._happen("release", self._application(), fails_on=self._chance(0.2) and "*")
        self._happen("install_by_hand", self._hosts(self.random.choice((1, 1, 2, len(self.project.placement)))))
        self._happen("pull")
        self.random.choice((self.rollback, self.bad_release, self.bad_release, self.deploy_or_status))()
        self._repair()

    def outdated_checkout(self):
        only_secrets = self._chance(0.6)
        if self._chance(0.6):
            self._happen("change_secret")
            self._happen("deploy")
        if self._happen("check_out", self.random.randint(1, 4), only_secrets=only_secrets):
            if only_secrets or self._chance(0.3):
                self._happen("release", self._application())
            self._command("deploy")
            self._happen("pull")

    def add_or_remove_application(self):
        name = self.random.choice(NAMES)
        if name not in self.project.build.by_name:
            self._edit("add_application", name, self._placement(name), has_data=name == DATABASE)
        elif len(self.project.build.applications) > 1:
            self._edit("remove_application", name)

    def rename_or_move_application(self):
        name = self._application()
        if name not in {DATABASE, CACHE} and self._chance(0.5):
            self._edit("rename_application", name, self.random.choice(NAMES[:-1]))
        else:
            self._edit("move_application", name, self._placement(name))

    def change_secret_or_variable(self):
        for name, values in list(self.project.secrets.items()):
            if self._chance(0.3):
                self._edit("rename_variable", name, next(each for each in VARIABLES if each not in values))
            else:
                # Most other events leave something undeployed, and then the secret would never be the only change.
                if self._chance(0.5):
                    self._happen("release", name)
                    self._happen("deploy")
                self._edit("change_secret", name, mistyped=self._chance(0.5))

    def upgrade_consul_or_add_host(self):
        if self._chance(0.6):
            self._edit("upgrade_consul")
        else:
            self._edit("add_host", "c", self._application())

    def host_goes_down(self):
        self._happen("host_down", self._hosts(1))

    def deploy_or_status(self):
        if self._chance(0.3):
            self._happen("status")
        else:
            self._command("deploy")

    def rollback(self):
        versions = sorted({build.version for build in self.fleet.world.builds.values()})
        self._command("rollback", to=self._chance(0.15) and self.random.choice(versions))

    def host_is_lost(self):
        host = self.random.choice([self._hosts(1), *self.project.hosts_of(DATABASE)])
        self._happen("host_down", host)
        if self._chance(0.6):
            self._happen("prune", host)
        if self._chance(0.6):
            self._edit("replace_host", host)
            return
        has_database = host in self.project.hosts_of(DATABASE)
        self._delete(host)
        if has_database:
            self._happen("move_application", DATABASE, self._hosts(1))
        self._command("deploy")

    def replaced_host_returns(self):
        """Lose the database's host, start the database elsewhere, and boot the former host."""
        for host in self.project.hosts_of(DATABASE)[:1]:
            self._happen("host_down", host)
            if self._chance(0.6):
                self._happen("prune", host)
            self._delete(host)
            self._happen("move_application", DATABASE, self._hosts(1))
            self._happen("deploy", allow=(DATABASE,), limit=self._limit())
            if self._chance(0.3):
                self._happen("restore_consul")
            self._happen("host_up", host)
            if self._chance(0.5):
                self._happen("add_host", host, self.random.choice(("shop", DATABASE)))
            if self._chance(0.2):
                self._happen("accept_data", host)
            self._command("deploy")

    def disk_is_missing(self):
        for host in self.project.hosts_of(DATABASE)[:1]:
            if self._happen("boot_without_disk", host):
                self.random.choice((self.deploy_or_status, self.good_release, self.rollback))()
                self._happen("host_up", host)
                self._happen("mount_disk", host)

    def retire_client(self):
        host = self._hosts(1)
        if host in self.project.servers:
            self._happen("remove", dry=True)
            return
        if self._chance(0.7):
            self._happen("remove", limit=host, allow=tuple(self.project.build.by_name))
        if self._chance(0.5):
            self._delete(host)
        self._command("deploy")

    def move_data(self):
        """Stop the database, copy its volume and start it elsewhere; the team may forget each step."""
        target = self._hosts(1)
        # The deploy cannot tell where a copy comes from, so the team copies only from the right host.
        for source in [host.name for host in self.fleet.past.database.holders[:1]]:
            if source not in self.project.servers and self._chance(0.3):
                self._happen("remove", limit=source, allow=(DATABASE, CACHE, "shop"))
            elif self._chance(0.5):
                self._happen("move_application", DATABASE, "")
                self._happen("deploy", allow=(f"{DATABASE}:only-copy-stops",))
            if self._chance(0.7):
                self._happen("copy_volume", DATABASE, source, target)
            if self._chance(0.3):
                self._happen("delete_volume", DATABASE, source)
        self._edit("move_application", DATABASE, target)

    def staging_slips(self):
        name = self.project.fleet and self.random.choice(("staging", "staging", self.project.fleet, ""))
        self._happen("add_staging", name, is_blank=name == "staging" and self._chance(0.5))
        for action in ("deploy", self.random.choice(("deploy", "rollback", "remove"))):
            slip = self.random.choice(("t1", "x")), self._hosts(1)
            limit = self._chance(0.4) and self.random.choice(("t1", "x"))
            allow = (DATABASE, "shop", "consul") if action == "remove" else self._chance(0.5) and (DATABASE, "shop")
            self._happen("staging_slips", action, *slip, limit=limit, allow=allow)

    def _delete(self, host: str) -> None:
        """Delete a host from the inventory, if two hosts and most of the servers remain."""
        servers = set(self.project.servers).intersection(self.project.placement) - {host}
        if len(self.project.placement) > 2 and len(servers) > len(self.project.servers) // 2:
            self._happen("delete_host", host)

    def _edit(self, event: str, *arguments, **options) -> None:
        if not self._happen(event, *arguments, **options) or self._chance(0.25):
            return
        if self._chance(0.2):
            self._happen("deploy", limit=self._hosts(1))
        self._command("deploy")
        if self._chance(0.7 if options.get("mistyped") else 0.3):
            self.rollback()
        self._repair()

    def _command(self, action: str, **options) -> None:
        self._happen(
            action,
            **options,
            limit=self._limit(),
            dry=self._chance(0.08),
            interrupt=self._chance(0.3) and self.random.randint(1, STEPS_OF_HOST * len(self.fleet.listed())),
        )
        while (offers := self.fleet.advice()) and self._chance(0.5):
            self._happen("follow_advice", self.random.randrange(len(offers)))
        for name, host in self.fleet.listed().items():
            if not host.is_up and self._chance(0.4):
                self._happen("host_up", name)
            if host.is_partial and self._chance(0.5):
                self._happen("dpkg_finishes", name)

    def _repair(self) -> None:
        """Fix most mistakes in the project, or no later deploy would succeed."""
        for each in self.project.build.applications:
            if each.fails_on and self._chance(0.7):
                self._happen("release", each.name)
            if MISTYPED in self.project.env_file(each.name) and self._chance(0.7):
                self._happen(self.random.choice(("change_secret", "undo_secret")), each.name)

    def _happen(self, event: str, *arguments, **options) -> bool:
        return self.search.happen(Event(event, arguments, {key: value for key, value in options.items() if value}))

    def _limit(self) -> str:
        living = [name for name, host in self.fleet.listed().items() if host.is_up]
        if len(living) < len(self.fleet.listed()) and self._chance(0.5):
            return ",".join(living)
        return self._hosts(self.random.randint(1, 2)) if self._chance(0.12) else ""

    def _application(self) -> str:
        applications = self.project.build.applications
        return self.random.choices(applications, [1 if each.has_data else 3 for each in applications])[0].name

    def _placement(self, name: str) -> str:
        if name == DATABASE:
            return self._hosts(1)
        counts = (2, 3) if name == CACHE else (1, 2, 2, 3)
        return self._hosts(min(self.random.choice(counts), len(self.project.placement)))

    def _hosts(self, count: int) -> str:
        return ",".join(sorted(self.random.sample(list(self.project.placement), count)))

    def _chance(self, probability: float) -> bool:
        return self.random.random() < probability
