/** Starts MySQL and MariaDB with a binlog, and configures a capture of them. */
import { PASSWORD, startMariadb, startMysql } from './servers.ts'

/** A killed process leaves its writes in the page cache, so the servers need not sync. */
const BINLOG = [
  ...['--server-id=1', '--log-bin=binlog', '--binlog-format=ROW', '--binlog-row-metadata=FULL'],
  ...['--sync-binlog=0', '--innodb-flush-log-at-trx-commit=2'],
]
const CLASSES = { mysql: 'mysql.MySqlConnector', mariadb: 'mariadb.MariaDbConnector' }

export async function startWithBinlog(flavor: string, options: string[] = []) {
  const server = await (flavor === 'mysql'
    ? startMysql(undefined, [...BINLOG, '--gtid-mode=ON', '--enforce-gtid-consistency=ON', ...options])
    : startMariadb(undefined, [...BINLOG, '--log-slave-updates', ...options]))
  return { ...server, flavor, [Symbol.asyncDispose]: server.close }
}

let nextReaderId = 100

export function binlogConfig({ flavor, port }, prefix: string, more = {}): Record<string, string> {
  const config = {
    'connector.class': `io.debezium.connector.${CLASSES[flavor]}`,
    'database.hostname': '127.0.0.1',
    'database.port': port,
    'database.user': 'app',
    'database.password': PASSWORD,
    'database.server.id': nextReaderId++,
    'topic.prefix': prefix,
    ...more,
  }
  return Object.fromEntries(Object.entries(config).map(([name, value]) => [name, String(value)]))
}
