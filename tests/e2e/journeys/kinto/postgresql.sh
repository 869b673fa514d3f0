set -e
PATH=$PATH:$(echo /usr/lib/postgresql/*/bin)
as_owner="setpriv --reuid 999 --regid 999 --clear-groups"
echo postgres:x:999:999::/tmp: >> /etc/passwd
chown 999 /data
[ -s /data/pg/PG_VERSION ] || $as_owner initdb -D /data/pg -E UTF8 --no-locale
echo "host all all all trust" > /tmp/pg_hba.conf
exec $as_owner postgres -D /data/pg -c listen_addresses='*' -c unix_socket_directories=/tmp -c hba_file=/tmp/pg_hba.conf -c jit=off "$@"
