# Starts PostgreSQL from the variables that its usual image takes. It runs as an ordinary user, directly in the volume.
set -e
: "${POSTGRES_USER:=postgres}" "${POSTGRES_DB:=$POSTGRES_USER}"
if [ ! -s "$PGDATA/PG_VERSION" ]; then
  echo "$POSTGRES_PASSWORD" > /tmp/password
  initdb -U "$POSTGRES_USER" --pwfile "${POSTGRES_PASSWORD_FILE:-/tmp/password}" -A md5 --auth-local trust \
    -E UTF8 --no-locale -N
  echo "host all all all md5" >> "$PGDATA/pg_hba.conf"
  printf '%s\n' "listen_addresses = '*'" "unix_socket_directories = '/tmp'" "jit = off" >> "$PGDATA/postgresql.conf"
  echo "CREATE DATABASE $POSTGRES_DB" | postgres --single -F postgres
  for file in /docker-entrypoint-initdb.d/*.sql; do
    [ ! -e "$file" ] || postgres --single -F "$POSTGRES_DB" < "$file"
  done
fi
exec "$@"
