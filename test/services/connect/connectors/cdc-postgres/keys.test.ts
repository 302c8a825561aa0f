/** A change gets the key that its table had at the time, whatever the catalog has by now. */
import { expect, it } from 'vitest'
import { Ledger } from '../../../../../src/services/connect/connectors/cdc/common/ledger.ts'
import {
  KeyMemory,
  keyAtChange,
  keyOf,
  recallKey,
  withNamesOf,
} from '../../../../../src/services/connect/connectors/cdc/postgres/keys.ts'
import { column, columns, table } from './catalog.ts'
import { ScriptedServer, wire } from './scripted-server.ts'

/** One letter for each column. Capitals are in the replica identity. */
const relationOf = (letters, identity = 'f') => ({
  identity,
  columns: [...letters].map((letter) => ({ name: letter.toLowerCase(), isIdentity: letter < 'a' })),
})

it.each([
  ['ba', '', 'ba'],
  ['a', 'ba', 'a'],
  ['ab', 'b', 'b'],
  ['', 'ba', 'ba'],
])('with the primary key "%s" and the identity "%s", the key is %s', (primary, identity, key) => {
  const own = ['a', 'b'].map((name) =>
    column(name, 0, {
      keyPosition: primary.indexOf(name) + 1 || null,
      identityPosition: identity.indexOf(name) + 1 || null,
    }),
  )
  expect(keyOf(own)).toEqual([...key])
})

it.each([
  ['ABc', 'd', ['a', 'ac', 'ba'], 'ba'],
  ['Abc', 'd', ['c'], 'a'],
  ['ABc', 'i', ['', 'b'], 'b'],
  ['ABC', 'f', ['ax', 'cb'], 'cb'],
  ['ABC', 'f', ['x', ''], ''],
  ['ABC', 'f', ['ax'], null],
  ['abc', 'd', ['b'], 'b'],
  ['abc', 'd', [], ''],
])('of the relation %s (%s) and the keys %j, it chooses %j', (letters, identity, keys, key) => {
  expect(
    keyAtChange(
      relationOf(letters, identity),
      keys.map((one) => [...one]),
    )?.join('') ?? null,
  ).toBe(key)
})

it.each([
  ['ab', 'xbc', 'abc'],
  ['ab', '-xb', 'ab'],
  ['abc', '-xc', 'xc'],
  ['ab', '-bx', 'bx'],
  ['ab', 'Gxb', 'Gab'],
])('the columns %s, which are now %s, were named %s', (letters, now, names) => {
  const current = [...now].flatMap((name, index) =>
    name === '-' ? [] : column(name, index + 1, { isGenerated: name === 'G' }),
  )
  expect(withNamesOf(relationOf(letters), current).map(({ name }) => name)).toEqual([...names])
})

it('remembers a key until the stream has passed its last change', () => {
  const ledger = new Ledger({}, null)
  const memory = new KeyMemory(ledger)
  const update = (keys, endLsn, queuedLsn) => {
    memory.update(new Map(Object.entries(keys).map(([id, key]) => [Number(id), [key]])), endLsn, queuedLsn)
    return [1, 2].map((id) => recallKey(ledger, id)).join()
  }
  expect(update({ 1: 'a' }, 10n, 0n)).toBe('a,')
  expect(update({ 1: 'b', 2: 'c' }, 20n, 0n)).toBe('a,c')
  expect(update({ 1: 'b' }, 30n, 10n)).toBe('a,c')
  expect(update({ 1: 'b' }, 40n, 29n)).toBe('a,c')
  expect(update({ 1: 'b' }, 50n, 30n)).toBe('b,')
})

const FULL = table({ identity: 'f' })
const PAIR = table({ columns: columns({ keyPosition: 2 }, { keyPosition: 1 }) })

/** The catalog changes from `before` to `after`, and then the stream has a delete from `changed`. */
async function deleteFrom(changed, before, after, config = {}) {
  const server = new ScriptedServer({ tables: before })
  const source = await server.start({ 'snapshot.mode': 'no_data', ...config })
  await source.settle()
  server.tables = after
  server.commit(wire.relation(changed), wire.delete(10, 'O', '1', '2'))
  const [{ key, keySchema }] = await source.take(1)
  return keySchema.fields
    .map(({ name, schema }) => `${name}${schema.optional ? '?' : ''}=${key[name]}`)
    .join()
}

it.each([
  ['dropped', 'id=1', FULL, [FULL], []],
  ['dropped, with its order', 'n=2,id=1', PAIR, [PAIR], []],
  ['replaced before any check', 'id=1', FULL, [table({ id: 11 })], [table({ id: 11 })]],
  [
    'given another key',
    'id=1',
    FULL,
    [FULL],
    [table({ columns: columns({ keyPosition: null }, {}, column('x', 3, { keyPosition: 1 })) })],
  ],
  ['taken off the column list', 'id=1', FULL, [FULL], [table({ columns: columns({ isPublished: false }) })]],
  ['never seen, but has a configured key', 'n?=2', FULL, [], [], { 'message.key.columns': 's.t:n' }],
])('has the key of a table that was %s', async (_, key, ...scenario) => {
  expect(await deleteFrom(...scenario)).toBe(key)
})

it('refuses a key that is unknown', async () => {
  await expect(deleteFrom(FULL, [], [])).rejects.toThrow(/key that s.t had at a change is unknown/)
})

it('refuses a key with a generated column in the stream and in the snapshot, and does not publish its table', async () => {
  const generated = table({ columns: columns({}, {}, column('g', 3, { keyPosition: 2, isGenerated: true })) })
  await expect(deleteFrom(table(), [generated], [generated])).rejects.toThrow(/key column g of s.t/)

  const server = new ScriptedServer({ tables: [{ ...generated, isPublished: false }] })
  await expect((await server.start()).take(1)).rejects.toThrow(/key column g of s.t/)
  expect(server.ran(/ADD TABLE/)).toEqual([])
  const source = await server.start({ 'message.key.columns': 's.t:n' })
  expect((await source.take(1))[0].key).toEqual({ n: 0 })
  expect(server.ran(/^DECLARE.*ORDER BY/)).toEqual([])
})
