# Starts MariaDB from the variable that its usual image takes.
set -e
printf '%s\n' "[mariadbd]" user=root socket=/tmp/socket pid-file=/tmp/pid skip-name-resolve innodb-log-file-size=8M > /etc/my.cnf
if [ ! -d /var/lib/mysql/mysql ]; then
  {
    printf '%s\n' "CREATE DATABASE mysql;" "USE mysql;" "SET @auth_root_socket = NULL;"
    cat /usr/share/m*/m*_system_tables.sql /usr/share/m*/m*_system_tables_data.sql
    printf '%s\n' "FLUSH PRIVILEGES;" "GRANT ALL ON *.* TO root@'%' IDENTIFIED BY '$MARIADB_ROOT_PASSWORD';"
  } | mariadbd --bootstrap
fi
exec "$@"
