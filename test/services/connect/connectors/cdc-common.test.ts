/** The queue and the incremental snapshot's window, which both databases use. */

import { describe, expect, it } from 'vitest'
import { silentLog } from '../../../../src/runtime/log.ts'
import { parseConfig, schemas } from '../../../../src/services/connect/api/index.ts'
import { textType } from '../../../../src/services/connect/connectors/cdc/common/column-types.ts'
import { commonConfig } from '../../../../src/services/connect/connectors/cdc/common/config.ts'
import { EventBuilder } from '../../../../src/services/connect/connectors/cdc/common/events.ts'
import { Filters } from '../../../../src/services/connect/connectors/cdc/common/filters.ts'
import { IncrementalSnapshots } from '../../../../src/services/connect/connectors/cdc/common/incremental-snapshots.ts'
import { Ledger } from '../../../../src/services/connect/connectors/cdc/common/ledger.ts'
import { ChangeQueue } from '../../../../src/services/connect/connectors/cdc/common/queue.ts'
import { CapturedTable, UNCHANGED } from '../../../../src/services/connect/connectors/cdc/common/table.ts'

const ORDERS = { namespace: 'shop', name: 'orders' }
const config = parseConfig(commonConfig, {
  'topic.prefix': 'p',
  'database.hostname': 'db',
  'database.user': 'app',
})

function tableOf(...names) {
  const columns = names.map((name) => ({ name, type: textType(), isOptional: true }))
  return new CapturedTable(
    { ...ORDERS, columns, primaryKey: ['id'] },
    config,
    new Filters({}, 'schema'),
    schemas.struct([]),
  )
}

it('holds the reader back at a number of records or of bytes, until they are taken', async () => {
  const queue = new ChangeQueue(2)
  queue.push(['a'], { n: 1 })
  expect(queue.isFull).toBe(false)
  queue.push(['b', 'c'], { n: 2 })
  expect(queue.isFull).toBe(true)

  const room = queue.room()
  expect(await queue.take()).toEqual({ records: ['a', 'b', 'c'], offset: { n: 2 } })
  await room
  queue.push(['large'], null, 2 ** 30)
  expect(queue.isFull).toBe(true)

  queue.close()
  await expect(queue.room()).rejects.toThrow('stopped')
  expect([await queue.take(), await queue.take()]).toEqual([{ records: ['large'], offset: null }, null])
})

it('truncates text between characters, and warns of a column that a mask cannot hide', () => {
  const warnings = new Map()
  const context = { setWarning: (subject, message) => warnings.set(subject, message) }
  const masks = { 'column.truncate.to.3.chars': '.*note', 'column.mask.with.2.chars': '.*pin,.*card' }
  const plain = { ...config, 'extended.headers.enabled': false }
  const events = new EventBuilder(plain, context, new Filters(masks, 'schema'), 'postgresql', [])
  const columns = [
    { name: 'note', type: textType() },
    { name: 'card', type: textType() },
    { name: 'pin', type: { schema: schemas.int32(), decode: Number } },
  ]

  const table = events.table({ ...ORDERS, columns, primaryKey: [] })
  expect(table.rowValueOf(['ab😀', 'secret', '1'])).toEqual({ note: 'ab', card: '**', pin: 1 })
  expect(table.rowValueOf(['a😀b', 'secret', '1']).note).toBe('a😀')
  expect([...warnings.values()]).toEqual([expect.stringContaining('The events of shop.orders show pin,')])
})

describe('an incremental snapshot', () => {
  const table = tableOf('id', 'n', 'body')
  const warnings = []
  const context = { log: silentLog, setWarning: (_, message) => warnings.push(message) }

  function opened() {
    const snapshots = new IncrementalSnapshots(context, null, new Ledger(context, null))
    snapshots.onSignal('execute-snapshot', '{"data-collections":["shop.ord.*"]}', [ORDERS])
    snapshots.open(snapshots.next, {
      table,
      rows: ['1', '2', '3', '4'].map((id) => [id, 'old', 'large']),
      lastKey: ['4'],
    })
    return snapshots
  }

  it('drops the rows that the stream has changed, unless the change lacks a large value', () => {
    const snapshots = opened()
    snapshots.onChange(table, ['1', undefined, undefined], null)
    snapshots.onChange(table, null, ['2', 'new', 'small'])
    snapshots.onChange(table, null, ['3', 'new', UNCHANGED])
    expect(snapshots.close().rows).toEqual([
      ['4', 'old', 'large'],
      ['3', 'new', 'large'],
    ])
    expect(new IncrementalSnapshots(context, snapshots.offsetFields).next).toEqual({
      ...ORDERS,
      after: ['4'],
    })
  })

  it.each([
    ['a truncation', [table, null, null]],
    ['a change of the columns', [tableOf('n', 'id'), null, ['new', '2']]],
  ])('reads the chunk again after %s', (_, change) => {
    const snapshots = opened()
    snapshots.onChange(...change)
    expect([snapshots.close(), snapshots.next]).toEqual([null, ORDERS])
  })

  it('stops on a signal', () => {
    const snapshots = opened()
    snapshots.onSignal('stop-snapshot', null, [ORDERS])
    expect([snapshots.close(), snapshots.next, snapshots.offsetFields]).toEqual([null, undefined, {}])
  })

  it.each([
    ['{', /not JSON/],
    ['{"data-collections":["other"]}', /match no captured table/],
    ['{"data-collections":["shop.orders"],"type":"blocking"}', /only incremental/],
  ])('warns of the signal %s', (data, message) => {
    const snapshots = new IncrementalSnapshots(context, null, new Ledger(context, null))
    snapshots.onSignal('execute-snapshot', data, [ORDERS])
    expect([snapshots.next, warnings.at(-1)]).toEqual([undefined, expect.stringMatching(message)])
  })
})
