# Runs in the guest's root directory before its disk is made.
set -eu
id player >/dev/null 2>&1 || useradd --create-home --groups docker player
ln -sf /opt/blackstart-venv/bin/blackstart /usr/local/bin/
echo guest >/etc/hostname
echo '127.0.0.1 localhost guest' >/etc/hosts
echo 'nameserver 127.0.0.1' >/etc/resolv.conf
echo 'AuthorizedKeysFile /etc/ssh/authorized_keys' >/etc/ssh/sshd_config.d/keys.conf
systemctl --root=/ enable prepare.service
systemctl --root=/ mask apt-daily.timer apt-daily-upgrade.timer e2scrub_reap.service ldconfig.service
