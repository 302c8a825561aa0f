/** Which differences between two checks of the catalog are gaps, and which of those get a snapshot. */
import { expect, it } from 'vitest'
import { Ledger } from '../../../../../src/services/connect/connectors/cdc/common/ledger.ts'
import {
  fingerprintOf,
  formatFingerprint,
  gapsSince,
  parseFingerprint,
} from '../../../../../src/services/connect/connectors/cdc/postgres/audit/fingerprints.ts'
import { TableHistory } from '../../../../../src/services/connect/connectors/cdc/postgres/audit/table-history.ts'
import { column, columns, leaf, publication, scopeOf, table } from './catalog.ts'

/** Each step is a restart and a check. It has the differences of s.t from the usual table, or is `ABSENT`. */
function outcomeOf(steps): string {
  let offset = {}
  let history: TableHistory
  for (const { config, options, isAbsent, streamed, ...more } of steps) {
    const scope = scopeOf(config)
    const ledger = new Ledger({ connectorName: 'c', setWarning() {} }, offset)
    const tables = isAbsent ? [] : [table(more)]
    history = new TableHistory(scope, ledger)
    history.compare({
      publication: publication(options),
      tables,
      captured: tables.filter((one) => scope.filters.hasTable(one)),
    })
    if (streamed) history.onRows(table(streamed), streamed.xid ?? 5)
    offset = ledger.addTo({})
  }
  const gaps = JSON.parse(offset.ledger).gaps.map(
    ({ tables, kind, reason }) => `${tables} ${kind}: ${reason}`,
  )
  return (history.isUnread('s.t') ? 'read ' : '') + gaps.join()
}

const ABSENT = { isAbsent: true }
const EXCLUDED = { config: { 'table.exclude.list': 's.t' } }
const NO_DATA = { config: { 'snapshot.mode': 'no_data' } }
const WITHOUT_N = { config: { 'column.exclude.list': 's.t.n' } }
const UNPUBLISHED = { isPublished: false, memberships: [] }
const REWRITTEN = { leaves: [leaf(10, { fileId: 50, toastId: 51 })] }
const ALL = { memberships: [{ id: 1, xid: 1, target: 'all' }] }
const SCHEMA = { memberships: [{ id: 2, xid: 1, target: 'pg_namespace 3' }] }
const altered = (...changes) => ({ columns: columns(...changes) })
const numeric = (precision) => altered({}, { typeId: 1700, modifier: (precision << 16) + 2 + 4 })
const root = (...leaves) => ({ kind: 'p', leaves })
const FIRST = leaf(20, { linkAge: 9 })

it.each([
  ['nothing', {}, {}],
  ['VACUUM FULL', {}, REWRITTEN],
  ['a nullable column', {}, altered({}, {}, column('x', 3))],
  ['a column that was filled earlier', {}, { leaves: [leaf(10, { filledColumns: ['n'] })] }],
  ['a new default', {}, altered({ version: '2' }, { version: '2' })],
  ['varchar to text', altered({}, { typeId: 1043 }), altered({}, { typeId: 25 })],
  ['a wider numeric', numeric(9), numeric(38)],
  ['a new label', altered({ labels: { 5: 'a' } }), altered({ labels: { 5: 'a', 6: 'b' } })],
  ['an excluded column', WITHOUT_N, { ...WITHOUT_N, ...altered({}, { typeId: 25 }) }],
  ['a generated column', altered({}, {}, column('g', 3, { isGenerated: true })), {}],
  ['a second entry', ALL, { memberships: [...SCHEMA.memberships, ...ALL.memberships], placement: '2' }],
  ['a move of a listed table', {}, { placement: '2' }],
  ['a row filter that lasts', {}, { rowFilter: 'n > 1' }],
  ['a new partition', root(FIRST), root(FIRST, leaf(21))],
  ['an empty partition', root(FIRST), root(FIRST, leaf(21, { wasAttached: true, isEmpty: true }))],
  ['an exclusion', {}, EXCLUDED],
  ['an empty new table', ABSENT, { leaves: [leaf(10, { isEmpty: true })] }],
  ['a table that was published from its creation', { ...ABSENT, streamed: {} }, ALL],
  ['changes of a known table', { streamed: {} }, {}],
  ['changes of an excluded table', { ...EXCLUDED, streamed: {} }, EXCLUDED],
])('has no gap after %s', (_, ...steps) => {
  expect(outcomeOf(steps)).toBe('')
})

const NEW_ROWS = 's.t rows: it had rows before'
const REPUBLISHED = 'read s.t deletes: for a time'

it.each([
  ['read s.t deletes: another table', {}, { id: 11 }],
  ['read s.t deletes: another table', NO_DATA, { ...NO_DATA, id: 11 }],
  ['s.t deletes: another table', NO_DATA, { ...NO_DATA, id: 11, hasOriginalName: false }],
  ['s.t deletes: another table', { streamed: { id: 1 } }],
  ['read s.t deletes: another table', { ...ABSENT, streamed: { id: 9 } }, {}],
  ['s.t deletes: it was changed under the name s.u', { streamed: { name: 'u' } }],
  ['s.t deletes: it was dropped', ABSENT, {}, ABSENT],
  ['s.t deletes: it was dropped', { ...ABSENT, streamed: {} }, { ...ABSENT, ...WITHOUT_N }],
  ['read s.t deletes: it was replaced, or not captured', {}, EXCLUDED, {}],
  ['s.t deletes: the publication was altered', {}, { options: { version: '2' } }],
  [REPUBLISHED, {}, SCHEMA],
  [REPUBLISHED, SCHEMA, { ...SCHEMA, placement: '2' }],
  [REPUBLISHED, UNPUBLISHED, {}],
  [REPUBLISHED, { rowFilter: 'n > 1' }, {}],
  [REPUBLISHED, { ...ABSENT, streamed: { xid: 4 } }, {}],
  [REPUBLISHED, { ...ABSENT, streamed: { xid: 2 ** 32 - 1 } }, {}],
  [REPUBLISHED, { ...ABSENT, streamed: {} }, REWRITTEN],
  ['s.t deletes: for a time', { ...NO_DATA, ...UNPUBLISHED }, NO_DATA],
  [`read ${NEW_ROWS}`, { ...ABSENT, streamed: {} }, {}],
  [`read ${NEW_ROWS}`, ABSENT, UNPUBLISHED, NO_DATA],
  [`read ${NEW_ROWS}`, ABSENT, { memberships: [] }, {}],
  [`read ${NEW_ROWS}`, EXCLUDED, ALL],
  [`read ${NEW_ROWS}`, ABSENT, { ...ALL, hasOriginalName: false }],
  [`read ${NEW_ROWS}`, ABSENT, { ...ALL, hasOriginalColumns: false }],
  [`read ${NEW_ROWS}`, ABSENT, { ...ALL, ...REWRITTEN }],
  [
    `read ${NEW_ROWS}`,
    ABSENT,
    { ...ALL, ...root(leaf(11, { isEmpty: true }), leaf(12, { wasAttached: true })) },
  ],
  [NEW_ROWS, EXCLUDED, UNPUBLISHED, NO_DATA],
  [NEW_ROWS, ABSENT, { config: { 'snapshot.include.collection.list': 's.u' } }],
  [
    NEW_ROWS,
    ABSENT,
    {
      config: {
        'snapshot.select.statement.overrides': 's.t',
        'snapshot.select.statement.overrides.s.t': 'SELECT',
      },
    },
  ],
  ['s.t rows: the names or types', {}, altered({}, { name: 'm' })],
  ['s.t rows: the names or types', {}, altered({}, { typeId: 25 })],
  ['s.t rows: the names or types', altered({}, { labels: { 5: 'a' } }), altered({}, { labels: { 5: 'b' } })],
  ['s.t rows: the names or types', WITHOUT_N, {}],
  ['s.t rows: the names or types', numeric(38), numeric(39)],
  [
    's.t rows: the column x was added',
    {},
    { ...altered({}, {}, column('x', 3)), leaves: [leaf(10, { filledColumns: ['x'] })] },
  ],
  ['s.t rows: ALTER TABLE has rewritten its rows', {}, { ...REWRITTEN, ...altered({}, { version: '2' }) }],
  ['s.t deletes: ALTER TABLE has rewritten its keys', {}, { ...REWRITTEN, ...altered({ version: '2' }) }],
  ['s.t deletes: its key has changed', {}, altered({}, { keyPosition: 2 })],
  ['s.t deletes: its key has changed', { isKeyDeferrable: true }, {}],
  ['s.t deletes: it was truncated or', {}, { ...REWRITTEN, options: { truncates: false } }],
  ['s.t deletes: it was rewritten, and may', ALL, { ...ALL, ...REWRITTEN }],
  ['s.t deletes: a partition was detached', root(FIRST, leaf(21)), root(FIRST)],
  ['s.t deletes: a partition was detached', root(FIRST), root({ ...FIRST, links: '2' })],
  ['s.t deletes: a partition was truncated', root(FIRST), root({ ...FIRST, fileId: 50 })],
  ['s.t deletes: a partition was truncated', root(FIRST), root(FIRST, leaf(21, { fileId: 50 }))],
  [
    'read s.t rows: the partition leaf15 was',
    root(FIRST),
    root(leaf(15, { wasAttached: true, linkAge: 1 }), FIRST),
  ],
])('finds "%s" (%#)', (expected, ...steps) => {
  expect(outcomeOf(steps).slice(0, expected.length)).toBe(expected)
})

it('has no gap after a fingerprint of 0.4.0, which has no precisions', () => {
  const observation = { table: table(numeric(65)), filters: scopeOf().filters, isComplete: true }
  const current = fingerprintOf(observation)
  const stored = parseFingerprint(formatFingerprint(current).split(' ').slice(0, 13).join(' '))
  expect(gapsSince(stored, current, observation)).toEqual([])
})
