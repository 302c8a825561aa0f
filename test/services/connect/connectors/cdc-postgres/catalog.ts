/** Rows of PostgreSQL's catalog, as the connector's queries return them. The integration tests show which DDL causes which. */
import { parseConfig } from '../../../../../src/services/connect/api/index.ts'
import { Filters } from '../../../../../src/services/connect/connectors/cdc/common/filters.ts'
import { postgresConfig } from '../../../../../src/services/connect/connectors/cdc/postgres/config.ts'

export const PROPERTIES = {
  'database.hostname': '127.0.0.1',
  'database.user': 'app',
  'database.dbname': 'shop',
  'topic.prefix': 'p',
}

export function scopeOf(more = {}) {
  const properties = { ...PROPERTIES, ...more }
  return {
    config: parseConfig(postgresConfig, properties),
    filters: new Filters(properties, 'schema'),
    context: { properties },
  }
}

export const column = (name, number, more = {}) => ({
  ...{ name, number, version: '1', typeId: 23, modifier: -1, labels: null, expression: null },
  ...{ isRequired: false, isGenerated: false, isReadable: true, isPublished: true },
  ...{ keyPosition: null, identityPosition: null, ...more },
})

/** The primary key `id`, and `n`. */
export const columns = (id = {}, n = {}, ...more) => [
  column('id', 1, { keyPosition: 1, isRequired: true, ...id }),
  column('n', 2, n),
  ...more,
]

export const leaf = (id, more = {}) => ({
  ...{ id, name: `leaf${id}`, fileId: id, toastId: 0, links: null, linkAge: null, filledColumns: [] },
  ...{ isLogged: true, isEmpty: false, wasAttached: false, ...more },
})

export const table = ({ id = 10, ...more } = {}) => ({
  ...{
    id,
    namespace: 's',
    name: 't',
    kind: 'r',
    ancestorIds: [],
    identity: 'd',
    placement: '1',
    rowFilter: null,
  },
  ...{ isLogged: true, hasIdentity: true, isPublished: true, isSchemaUsable: true, isOwned: true },
  ...{ isKeyDeferrable: false, hasRowSecurity: false, hasOriginalName: true, hasOriginalColumns: true },
  columns: columns(),
  leaves: [leaf(id)],
  memberships: [{ id: id + 100, xid: 5, target: `pg_class ${id}` }],
  rows: [
    ['1', '0'],
    ['2', '0'],
    ['3', '0'],
  ],
  ...more,
})

export const publication = (more = {}) => ({
  ...{ id: 1, version: '1', isViaRoot: false, isOwned: true },
  ...{ inserts: true, updates: true, deletes: true, truncates: true, ...more },
})
