set -e
if [ -w /etc/passwd ]; then  # the server refuses to run as root
  echo nobody:x:65534:0::/tmp: >> /etc/passwd
  chown nobody /data
  exec setpriv --reuid nobody /bin/sh "$0" "$1"
fi
export PGDATA=/data/pg PATH="$(echo /usr/lib/postgresql/*/bin):$PATH"
if [ "$1" = standby ]; then
  until [ -d $PGDATA/base ] || pg_basebackup -h primary -D $PGDATA -R -c fast; do sleep 0.5; done
elif [ ! -d $PGDATA ]; then
  initdb -A trust -E UTF8 --no-locale
  echo "host all,replication all samenet trust" >> $PGDATA/pg_hba.conf
  echo "CREATE TABLE items (key text PRIMARY KEY, value text)" | postgres --single postgres
fi
exec postgres -h '*' -k /tmp -c jit=off -c deadlock_timeout=50ms
