/** Configs as users bring them from Debezium. */
import { expect, it } from 'vitest'
import { validateConfig } from '../../../../src/common/config/keys.ts'
import { scrub } from '../../../../src/services/connect/config/secrets.ts'
import { Filters } from '../../../../src/services/connect/connectors/cdc/common/filters.ts'
import { mysqlConfig } from '../../../../src/services/connect/connectors/cdc/mysql/config.ts'
import { postgresConfig } from '../../../../src/services/connect/connectors/cdc/postgres/config.ts'

const SERVER_ID = { 'database.server.id': '7' }
const BASE = {
  'database.hostname': 'db',
  'database.user': 'app',
  'database.server.name': 'old',
}

it.each([
  ['schema', postgresConfig, { 'database.dbname': 'shop' }],
  ['database', mysqlConfig, SERVER_ID],
])("takes Debezium 1's names, with %s.whitelist", (namespace, definition, own) => {
  const properties = {
    ...BASE,
    ...own,
    [`${namespace}.whitelist`]: 'a',
    'table.blacklist': 'a.log',
    'column.blacklist': '.*.pin',
  }
  const { config, problems } = validateConfig(definition, properties)
  expect([...problems]).toEqual([])
  expect(config).toMatchObject({
    'topic.prefix': 'old',
    [`${namespace}.include.list`]: 'a',
    'table.exclude.list': 'a.log',
  })

  const filters = new Filters(properties, namespace)
  const tables = [
    ['a', 't'],
    ['a', 'log'],
    ['b', 't'],
  ].map(([namespace, name]) => ({ namespace, name }))
  expect(tables.map((table) => filters.hasTable(table))).toEqual([true, false, false])
  expect(['id', 'pin'].map((column) => filters.hasColumn(tables[0], column))).toEqual([true, false])
})

it.each([
  [{ 'column.blacklist': 'a', 'column.exclude.list': '' }, 'differs from column.exclude.list'],
  [{ 'table.blacklist': 'a', 'table.whitelist': 'b' }, 'cannot be combined'],
  [{ 'table.whitelist': '(' }, 'not a regular expression'],
  [{ 'database.names': 'shop' }, 'the parameter names'],
])('refuses the first of %j', (more, message) => {
  expect([...validateConfig(mysqlConfig, { ...BASE, ...SERVER_ID, ...more }).problems]).toEqual([
    [Object.keys(more)[0], expect.stringContaining(message)],
  ])
})

it("does not give a password away by hiding it in a class's name", () => {
  expect(scrub('io.debezium.connector.postgresql.Source: postgres', ['postgres'])).toBe(
    'io.debezium.connector.postgresql.Source: [hidden]',
  )
})
