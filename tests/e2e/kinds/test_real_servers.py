"""Each kind of check pages and clears against a server from Debian."""

import shlex

import pytest

from tests.helpers.servers.certificates import chain
from tests.helpers.servers.debian import paged, program, running
from tests.helpers.servers.ports import reserved_port
from tests.helpers.watching import alarms_below

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]
SECRET = "0123456789abcdef"


def in_private(directories, script):
    """A command that sees empty directories in place of the machine's."""
    mounts = [f"mount -t tmpfs -o mode=755 none {directory}" for directory in directories]
    return ["unshare", "--mount", "sh", "-ec", "; ".join([*mounts, script])]


def test_dns_with_dnsmasq(tmp_path):
    port = reserved_port()

    def dnsmasq(address):
        options = ["--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--bind-interfaces"]
        return running(program("dnsmasq"), *options, "-a127.0.0.1", f"-p{port}", f"--host-record=shop.test,{address}")

    entry = {"dns": "shop.test", "server": f"127.0.0.1:{port}", "expect": {"answers": "192.0.2.1"}}
    with paged(tmp_path, entry) as pager:
        with dnsmasq("192.0.2.1"):
            pager.awaits_calm("dns:shop.test")
        with dnsmasq("192.0.2.66"):
            pager.awaits("cfa-endpoint-dns:shop.test", "fired")
        with dnsmasq("192.0.2.1"):
            pager.awaits("cfa-endpoint-dns:shop.test", "cleared")


NGINX = """
daemon off; master_process off; pid nginx.pid; error_log stderr;
events {}
http {
  access_log off; client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
  server {
    listen 127.0.0.1:%d ssl; ssl_certificate chain.pem; ssl_certificate_key chain.key; root .;
    location = /login { if ($request_method != POST) { return 405; } add_header Set-Cookie session=1; return 204; }
    location = /account { if ($cookie_session != 1) { return 401; } }
  }
}
"""


def test_conditions_and_a_login_with_nginx(tmp_path):
    port, (root, _) = reserved_port(), chain(tmp_path)
    (tmp_path / "nginx.conf").write_text(NGINX % port)
    url, tls = f"https://127.0.0.1:{port}", {"ca-file": str(root)}
    steps = [{"post": "/login", "login": True}, {"get": "/account", "expect": {"not-contains": "could not connect"}}]
    endpoints = [
        {"name": "health", "http": f"{url}/health", "tls": tls, "expect": {"json": {"status": "UP"}}},
        {"name": "account", "site": url, "tls": tls, "steps": steps},
    ]
    sound = {"health": '{"status": "UP"}', "account": "your orders"}
    broken = {"health": '{"status": "DOWN", "db": {"status": "UP"}}', "account": "could not connect"}
    for name, text in sound.items():
        (tmp_path / name).write_text(text)
    with running(program("nginx"), "-p", tmp_path, "-c", "nginx.conf"), paged(tmp_path, *endpoints) as pager:
        pager.awaits_calm(*sound)
        for name, said in {"health": "status is not", "account": "could not connect"}.items():
            (tmp_path / name).write_text(broken[name])
            assert said in pager.awaits(f"cfa-endpoint-{name}", "fired")
            (tmp_path / name).write_text(sound[name])
            pager.awaits(f"cfa-endpoint-{name}", "cleared")


EXIM = """
primary_hostname = mail.test
local_interfaces = 127.0.0.1.{port}
exim_user = root
exim_group = root
keep_environment =
spool_directory = {home}/spool
log_file_path = {home}/%s.log
pid_file_path = {home}/exim.pid
tls_certificate = {home}/chain.pem
tls_privatekey = {home}/chain.key
tls_advertise_hosts = {hosts}
"""


@pytest.mark.root
def test_starttls_with_exim(tmp_path):
    port = reserved_port()

    def exim(hosts="*", **days):
        chain(tmp_path, **days)
        (tmp_path / "exim.conf").write_text(EXIM.format(home=tmp_path, port=port, hosts=hosts))
        return running(program("exim4"), "-bdf", "-C", tmp_path / "exim.conf")

    root, _ = chain(tmp_path)
    entry = {"name": "mail", "tls-port": f"127.0.0.1:{port}", "starttls": "smtp", "tls": {"ca-file": str(root)}}
    with paged(tmp_path, entry) as pager:
        with exim(intermediate_days=2):
            assert "intermediate" in pager.awaits("certificate-expires-mail", "fired")
        with exim():
            pager.awaits("certificate-expires-mail", "cleared")
            pager.awaits_calm("mail")
        with exim(hosts=""):
            pager.awaits("cfa-endpoint-mail", "fired")
        with exim():
            pager.awaits("cfa-endpoint-mail", "cleared")


@pytest.mark.root
def test_a_job_with_cron(tmp_path):
    """Cron begins only after the first run was missed."""
    listen = f"127.0.0.1:{reserved_port()}"
    url = f"http://{listen}/job/backup/{SECRET}"
    curl = f"{program('curl')} -fsS --noproxy '*'"
    line = f"* * * * * root {curl} {url}/start; true; {curl} {url}/$?"
    script = (
        f"echo {shlex.quote(line)} > /etc/cron.d/backup; mount --bind /dev/null /etc/crontab; exec {program('cron')} -f"
    )
    entry = {"job": "backup", "secret": SECRET, "listen": listen, "schedule": "* * * * *", "grace": "10s"}
    with paged(tmp_path, entry) as pager:
        assert "never reported" in pager.awaits("cfa-endpoint-backup", "fired")
        with running(
            *in_private(["/run", "/var/spool", "/etc/cron.d"], f"mkdir -p /var/spool/cron/crontabs; {script}")
        ):
            pager.awaits("cfa-endpoint-backup", "cleared")
    assert "blackstart-canaries-silent" not in dict(alarms_below(tmp_path))
