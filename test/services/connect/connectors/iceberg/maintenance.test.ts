/** The Iceberg sink's merges and expiry keep every row, and everything of other writers. */
import { basename } from 'node:path'
import { beforeEach, describe, expect, it } from 'vitest'
import { isOwnFile } from '../../../../../src/services/connect/connectors/iceberg/file-names.ts'
import { addedEntry } from '../../../../../src/services/connect/connectors/iceberg/format/manifests.ts'
import { currentLayout } from '../../../../../src/services/connect/connectors/iceberg/format/metadata.ts'
import { Expiry } from '../../../../../src/services/connect/connectors/iceberg/maintenance/expiry.ts'
import { Maintenance } from '../../../../../src/services/connect/connectors/iceberg/maintenance/maintenance.ts'
import {
  Merger,
  planMerges,
} from '../../../../../src/services/connect/connectors/iceberg/maintenance/merger.ts'
import { positionsOf } from '../../../../../src/services/connect/connectors/iceberg/positions.ts'
import { FakeLake, HADOOP, isCommit, LOCATION, rowsOf, s3Error, upTo } from './fake-lake.ts'

const BRIEF = {
  'iceberg.tables.auto-create-props.history.expire.max-snapshot-age-ms': '1000',
  'iceberg.tables.auto-create-props.history.expire.min-snapshots-to-keep': '1',
}
const MANUAL = { ...BRIEF, 'iceberg.maintenance.enabled': 'false' }

let lake = new FakeLake()
let sink = await lake.start(MANUAL)
async function append(commits, fieldsOf = (_id) => ({})) {
  for (const _ of upTo(commits)) {
    const id = lake.topic.partitions[0].length
    await sink.commit([{ id, ...fieldsOf(id) }])
  }
}
await append(12)
const template = lake

/** Each test has a copy of a table with twelve commits of one row. */
beforeEach(async () => {
  lake = Object.assign(new FakeLake(), {
    table: structuredClone(template.table),
    objects: new Map(template.objects),
    hasNamespace: true,
  })
  lake.clock.nowMs = template.clock.nowMs
  lake.topic.send(rowsOf(...upTo(12)))
  sink = await lake.start(MANUAL)
})

const merge = async (merger = new Merger(sink.context)) => merger.run(await sink.table())
const expireOnce = async (expiry = new Expiry(sink.context)) => expiry.run(await sink.table())
async function expire() {
  lake.clock.nowMs += 2_000
  await expireOnce()
  await expireOnce()
}
const sequences = () => lake.metadata.snapshots.map((one) => one['sequence-number'])
const rowCounts = () => lake.files().map((file) => Number(file.record_count))
const addDeletes = (sequence, more = {}) =>
  void lake.commitAsOther(({ items }) =>
    items.push({ ...items[0], manifest_path: 'deletes', content: 1, sequence_number: sequence, ...more }),
  )

describe('a merge', () => {
  it('replaces small files by one in their order, and keeps the positions', async () => {
    await merge()
    expect((await lake.rows()).map(({ id }) => Number(id))).toEqual(upTo(12))
    expect(lake.head.summary).toMatchObject({
      operation: 'replace',
      'deleted-data-files': '12',
      'total-data-files': '1',
      'total-records': '12',
    })
    expect(lake.manifests()).toMatchObject([
      { added_files_count: 1, deleted_files_count: 12, deleted_rows_count: 12n, min_sequence_number: 13n },
    ])
    expect(new Set(lake.entries().map((entry) => Number(entry.snapshot_id)))).toEqual(
      new Set([lake.head['snapshot-id']]),
    )
    await merge()
    await append(1)
    expect([rowCounts(), sequences().length]).toEqual([[1, 12], 14])
  })

  it('keeps schemas apart, and a concurrent append', async () => {
    await append(4, () => ({ more: true }))
    lake.once(isCommit, () => append(1))
    await merge()
    expect([rowCounts(), await lake.ids()]).toEqual([[4, 12, 1], upTo(17)])
  })

  it('leaves the files that a delete file may apply to, with their sequence numbers', async () => {
    addDeletes(3n)
    addDeletes(2n)
    addDeletes(9n, { added_files_count: 0 })
    await merge()
    await append(1)
    await merge()
    expect(
      lake.entries().map((entry) => [entry.status, entry.sequence_number, entry.file_sequence_number].join()),
    ).toEqual(['0,1,1', '0,2,2', '0,3,3', '0,16,16', '0,17,17'])
    expect(lake.manifests()).toMatchObject([
      { min_sequence_number: 1n, sequence_number: 18n, existing_rows_count: 13n },
      { content: 1 },
      { content: 1 },
    ])
  })

  it.each([
    ['adds a delete file', () => addDeletes(13n)],
    ['removes a file', () => void lake.commitAsOther(({ items }) => items.pop())],
  ])('is abandoned if another engine %s meanwhile', async (_, change) => {
    lake.once(isCommit, change)
    await merge()
    expect(lake.head.summary).toEqual({ operation: 'append' })
  })

  it("keeps another writer's manifests, and the fields that it has added to the list", async () => {
    lake.commitAsOther(({ schema, items }) => {
      items[0].manifest_path = lake.writeAsOther(lake.read(items[0].manifest_path))
      schema.fields.push({ 'field-id': 999, name: 'extra', type: ['null', 'string'], default: null })
      items[0].extra = 'kept'
    })
    const [foreign] = lake.manifests()
    await merge()
    expect([rowCounts(), lake.manifests()[1]]).toEqual([[11, 1], foreign])
  })

  it('reads only the newest manifests of a large table', async () => {
    lake.commitAsOther(({ items }) => {
      for (const item of items) item.manifest_length = 2n ** 20n
    })
    await merge()
    expect((await lake.rows()).slice(0, 5).map(({ id }) => Number(id))).toEqual([8, 9, 10, 11, 7])
  })

  it.each([
    [2n ** 30n, true],
    [undefined, false],
  ])('rewrites a full manifest only to merge its files', async (size, isKept) => {
    const table = await sink.table()
    const [small] = lake.files()
    const large = { ...small, file_size_in_bytes: 2n ** 30n }
    const files = [size ? large : small, ...Array(500).fill(large)]
    const added = await table.writeManifests(
      currentLayout(table.metadata),
      files.map((file) => addedEntry(1n, file)),
    )
    await table.commitSnapshot({
      id: 1n,
      operation: 'append',
      added,
      rebase: (metadata, kept) => ({ kept, positions: positionsOf(metadata) }),
    })
    await merge()
    expect(added.map(({ entries }) => entries.length)).toEqual([500, 1])
    expect([
      lake.manifests().some((one) => one.manifest_path === added[0].path),
      lake.head.summary['total-records'],
    ]).toEqual([isKept, '513'])
  })

  it.each([
    [
      'column id is corrupt',
      (url) => lake.objects.set(url, Buffer.from(lake.objects.get(url)).fill(7, 45, 46)),
    ],
    ['is missing', (url) => lake.objects.delete(url)],
  ])('reports a file that %s, and merges the others in the next round', async (message, damage) => {
    const merger = new Merger(sink.context)
    damage(lake.files()[0].file_path)
    await merge(merger)
    expect(sink.warnings.get('data files')).toMatch(message)
    lake.table['last-sequence-number'] = 21
    await merge(merger)
    expect(rowCounts().length).toBe(12)
    lake.table['last-sequence-number'] = 22
    await merge(merger)
    expect(rowCounts()).toEqual([1, 11])
  })

  it.each([
    [[1, 1, 1], []],
    [[1, 1, 1, 1], ['1,1,1,1']],
    [[50, 2, 1, 2, 2, 1], ['2,1,2,2,1']],
    [Array(9).fill(8), ['8,8,8,8', '8,8,8,8']],
    [[9, 9, 9, 9], []],
  ])('of files with %j MiB takes %j from each partition', (sizes, expected) => {
    const entries = ['', null].flatMap((p) =>
      sizes.map((size, index) => ({
        sequence_number: BigInt(index),
        data_file: {
          partition: { p },
          record_count: BigInt(size),
          file_size_in_bytes: BigInt(size * 2 ** 20),
        },
      })),
    )
    expect(
      planMerges(entries).map((parts) => parts.map((part) => part.data_file.record_count).join()),
    ).toEqual([...expected, ...expected])
  })
})

describe('expiry', () => {
  it('deletes only in the round after its commit, once, and no unknown file', async () => {
    const stray = lake.writeAsOther(lake.read(lake.head['manifest-list']))
    await merge()
    lake.clock.nowMs += 2_000
    const expiry = new Expiry(sink.context)
    await expireOnce(expiry)
    expect([sequences(), lake.orphans().length]).toEqual([[13], 37])
    await expireOnce(expiry)
    expect([lake.orphans(), await lake.ids()]).toEqual([[stray], upTo(12)])
    lake.requests = []
    await expireOnce(expiry)
    expect(lake.requests.length).toBe(1)
  })

  it.each([5, 18, 30])('continues after a crash at deletion %i', async (count) => {
    await merge()
    const { size } = lake.objects
    lake.once(
      () => lake.objects.size === size - count,
      () => s3Error(403, 'AccessDenied'),
    )
    await expect(expire()).rejects.toThrow('AccessDenied')
    await expire()
    expect(lake.orphans()).toEqual([])
  })

  it.each([
    ['a tag', () => lake.setRef('tag', lake.table.snapshots[4], { type: 'tag' }), [5, 13]],
    ["a branch's history", () => lake.setRef('audit', lake.table.snapshots[1]), [1, 2, 13]],
    [
      "others' snapshots, and the last with positions",
      () => upTo(2).map(() => lake.commitAsOther()),
      [13, 14, 15],
    ],
    [
      'the minimum count',
      () => (lake.table.properties['history.expire.min-snapshots-to-keep'] = '3'),
      [11, 12, 13],
    ],
    [
      "the main branch's own age",
      () => lake.setRef('main', lake.head, { 'max-snapshot-age-ms': 32_000 }),
      [11, 12, 13],
    ],
  ])('keeps %s, with their files', async (_, prepare, expected) => {
    await merge()
    prepare()
    await expire()
    expect([sequences(), lake.orphans()]).toEqual([expected, []])
  })

  it.each([
    { 'gc.enabled': 'false' },
    { 'history.expire.max-snapshot-age-ms': undefined },
    { 'history.expire.min-snapshots-to-keep': '3' },
  ])('does nothing with %o', async (properties) => {
    Object.assign(lake.table.properties, properties)
    lake.clock.nowMs += 4.9 * 86_400_000
    await expire()
    expect(sequences().length).toBe(12)
  })

  it('keeps a file that another engine has added again, and never deletes a file of that engine', async () => {
    const [item] = lake.manifests()
    const copy = () => ({ ...item, manifest_path: lake.writeAsOther(lake.read(item.manifest_path)) })
    const dropped = copy()
    const other = lake.commitAsOther(({ items }) => items.splice(0, 1, dropped))
    await append(1)
    const next = lake.commitAsOther(({ items }) => items.splice(1, 1))
    await merge()
    lake.commitAsOther(({ items }) => items.push(copy()))
    lake.update({ action: 'remove-snapshots', 'snapshot-ids': [other['snapshot-id']] })
    await expire()
    expect([sequences()[0], lake.orphans()]).toEqual([
      next['sequence-number'],
      [dropped.manifest_path, other['manifest-list']],
    ])
  })

  it('keeps files whose manifests were merged, also by an expired snapshot', async () => {
    lake = new FakeLake()
    sink = await lake.start({ ...MANUAL, 'iceberg.tables.default-partition-by': 'id' })
    await append(10)
    await merge()
    await append(1)
    await expire()
    expect([sequences(), lake.orphans(), await lake.ids()]).toEqual([[12], [], upTo(11)])
  })

  it('yields to a rollback, to a new tag, and to the record of another round', async () => {
    const stale = await sink.table()
    lake.once(
      ({ method }) => method === 'POST',
      () => lake.setRef('main', lake.table.snapshots[0]),
    )
    await expireOnce()
    expect(sequences().length).toBe(12)

    lake.setRef('tag', lake.table.snapshots[2], { type: 'tag' })
    await new Expiry(sink.context).run(stale)
    await new Expiry(sink.context).run(stale)
    await expireOnce()
    expect([sequences(), lake.orphans()]).toEqual([[1, 3, 12], []])
  })

  it('ignores a jump of the clock, and reports a table that is dated ahead', async () => {
    lake.table.properties['history.expire.max-snapshot-age-ms'] = '3600000'
    const expiry = new Expiry(sink.context)
    lake.clock.wallMs = () => lake.clock.nowMs + 86_400_000
    await append(1)
    await expireOnce(expiry)
    expect([sequences().length, [...sink.warnings.keys()]]).toEqual([13, ['clock']])
  })

  it('deletes nothing that is retained, whatever the record says', async () => {
    lake.table.properties['sluice.expired'] = basename(lake.head['manifest-list'])
    await expire()
    expect(lake.orphans()).toEqual([])
  })

  it('deletes nothing while a retained manifest cannot be read', async () => {
    await merge()
    lake.objects.delete(lake.manifests()[0].manifest_path)
    await expect(expire()).rejects.toThrow('is missing')
    expect(lake.requests.filter(({ method }) => method === 'DELETE')).toEqual([])
  })
})

describe('corruption', () => {
  const change = (url, edit) => lake.objects.set(url, edit(Buffer.from(lake.objects.get(url))))
  const withoutBlocks = (bytes) => bytes.subarray(0, bytes.indexOf(bytes.subarray(-16)) + 16)
  const flipIn = (text) => (bytes) => {
    bytes[bytes.indexOf(text) + 1] ^= 1
    return bytes
  }

  it.each([withoutBlocks, flipIn('-m0.avro'), flipIn('508')])(
    'of the current list stops commits (%#)',
    async (edit) => {
      change(lake.head['manifest-list'], edit)
      await expect(append(1)).rejects.toThrow('is corrupt')
    },
  )

  it("that empties another engine's list stops commits and deletions", async () => {
    lake.commitAsOther(({ items }) => items.splice(0)).summary['total-data-files'] = '12'
    await expect(append(1)).rejects.toThrow('is empty')
    await expect(expire()).rejects.toThrow('is empty')
  })

  it("that shortens another engine's list is logged", async () => {
    const logged = []
    sink.context.log = { ...sink.context.log, warn: (message) => logged.push(message) }
    lake.commitAsOther(({ items }) => items.splice(1)).summary['total-data-files'] = '12'
    await append(1)
    expect(logged).toEqual([expect.stringContaining('but its snapshot counts 12')])
  })

  it('of a name in a retained manifest does not get that file deleted', async () => {
    await merge()
    const [{ file_path: url }] = lake.files()
    await append(1)
    await merge()
    change(lake.manifests()[0].manifest_path, flipIn(basename(url)))
    const error = await expire().catch(String)
    expect([lake.objects.has(url), error]).toEqual([true, expect.stringMatching('is corrupt')])
  })

  it('of an expired list does not end expiry', async () => {
    change(lake.table.snapshots[0]['manifest-list'], (bytes) => bytes.subarray(0, -1))
    await expire()
    expect([sequences(), lake.orphans()]).toEqual([[12], []])
  })
})

it('owns only the files that it has named for this table, in its location', () => {
  const table = { 'table-uuid': 'u', location: `${LOCATION}/` }
  const name = '00000000-0000-4000-8000-972b14ec5901'
  const urls = [
    `s3a://lake/db/t/data/${name}.parquet`,
    `${LOCATION}2/data/${name}.parquet`,
    `${LOCATION}/data/1${name.slice(1)}.parquet`,
    `${LOCATION}/x`,
  ]
  expect(urls.map((url) => isOwnFile(table, url))).toEqual([true, false, false, false])
  expect(isOwnFile({ ...table, 'table-uuid': 'v' }, urls[0])).toBe(false)
})

it('runs one round at a time, and reports the failure of each step until it succeeds', async () => {
  const maintenance = new Maintenance(sink.context)
  const round = async () => {
    const table = await sink.table()
    maintenance.start(table)
    maintenance.start(table)
    await maintenance.running
    return [...sink.warnings.keys()]
  }
  lake.table.properties['history.expire.min-snapshots-to-keep'] = 'all'
  lake.intercept = ({ url }) => (url.endsWith('.parquet') ? s3Error(503, 'SlowDown') : undefined)
  expect(await round()).toEqual(['merge files', 'expire snapshots'])
  lake.intercept = () => undefined
  expect([await round(), rowCounts(), lake.orphans()]).toEqual([['expire snapshots'], [12], []])
})

it('runs only in the first task, and ends without a warning when that stops', async () => {
  await lake.start({}, { taskId: 1 })
  const stopped = await lake.start({}, { signal: AbortSignal.abort() })
  expect([sequences().length, stopped.warnings.size]).toEqual([12, 0])
})

it('keeps a table without a catalog small by itself', async () => {
  lake = new FakeLake()
  sink = await lake.start({
    ...HADOOP,
    ...BRIEF,
    'iceberg.tables.auto-create-props.write.metadata.previous-versions-max': '2',
  })
  await append(12)
  expect([sequences(), rowCounts(), lake.versions, lake.orphans()]).toEqual([
    [12, 13],
    [1, 1, 10],
    [13, 14, 15],
    [],
  ])
  expect(lake.metadata.snapshots).toMatchObject(lake.metadata['snapshot-log'])
  expect(lake.metadata['metadata-log'].map((one) => basename(one['metadata-file']))).toEqual([
    'v13.metadata.json',
    'v14.metadata.json',
  ])
})
