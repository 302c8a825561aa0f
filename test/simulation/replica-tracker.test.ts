import { describe, expect, it } from 'vitest'
import { setBaseOffset } from '../../src/protocol/records/batch.ts'
import { MemoryDisk } from '../../src/runtime/memory/memory-disk.ts'
import { ReplicaTracker } from '../../src/simulation/observers/replica-tracker.ts'
import { markDeleted } from '../../src/storage/directories/deletion-marker.ts'
import { testBatch } from '../storage/support/batches.ts'

const FOLDER = '/data/t-0'
const COMPACTED = { isSyncedOnly: false, isCompacted: true }

function batchAt(offset: number): Buffer {
  const batch = testBatch()
  setBaseOffset(batch, 0, offset)
  return batch
}

function diskWith(files: Readonly<Record<string, readonly number[]>>): MemoryDisk {
  const disk = new MemoryDisk({ later: (callback) => callback(), tracksDurability: true, wallMs: () => 0 })
  disk.makeDirectory(FOLDER)
  for (const [name, offsets] of Object.entries(files)) {
    disk.open(`${FOLDER}/${name}`, 'create').writeSync(offsets.map(batchAt), 0)
  }
  return disk
}

function seen(files: Readonly<Record<string, readonly number[]>>, isRunning = true) {
  const { batches, startOffset, isIntact } = new ReplicaTracker(FOLDER, COMPACTED).scan(
    diskWith(files),
    isRunning,
  )
  return { offsets: batches.map(({ baseOffset }) => baseOffset), startOffset, isIntact }
}

const FIRST = '00000000000000000000.log'
const SECOND = '00000000000000000005.log'

describe('the replica tracker', () => {
  it('reads the segments in order', () => {
    expect(seen({ [FIRST]: [0, 1], [SECOND]: [5] })).toEqual({
      offsets: [0, 1, 5],
      startOffset: 0,
      isIntact: true,
    })
    expect(seen({ [FIRST]: [0, 0] })).toMatchObject({ offsets: [0], isIntact: false })
    // A misdirected write from another file.
    expect(seen({ [SECOND]: [0] })).toMatchObject({ offsets: [], isIntact: false })
  })

  it('stops at a corrupt base offset, which the CRC does not cover', () => {
    const plain = { ...COMPACTED, isCompacted: false }
    for (const offsets of [
      [0, 1, 3],
      [0, 1, 514],
      [0, 1, 2 ** 40 + 2],
      [0, 1, 2 ** 60 + 2],
    ]) {
      const { batches, isIntact } = new ReplicaTracker(FOLDER, plain).scan(
        diskWith({ [FIRST]: offsets }),
        true,
      )
      expect([batches.length, isIntact]).toEqual([2, false])
    }
    // 2 and 5 differ in more than one bit, so this is a gap.
    const gap = new ReplicaTracker(FOLDER, plain).scan(diskWith({ [FIRST]: [0, 1, 5] }), true)
    expect([gap.batches.length, gap.isIntact]).toEqual([3, true])
    const behind = diskWith({ [FIRST]: [0, 1, 2, 3, 4], [SECOND]: [517] })
    expect(new ReplicaTracker(FOLDER, plain).scan(behind, true)).toMatchObject({ isIntact: false })
  })

  it('reads a cleaned segment whose swap was interrupted', () => {
    expect(seen({ [`${FIRST}.swap`]: [3], [SECOND]: [] })).toEqual({
      offsets: [3],
      startOffset: 0,
      isIntact: true,
    })
    expect(seen({ [`${FIRST}.swap`]: [3], [FIRST]: [0, 3] })).toMatchObject({ offsets: [0, 3] })
    expect(seen({ [`${FIRST}.cleaned`]: [3], [SECOND]: [5] })).toMatchObject({
      offsets: [5],
      startOffset: 5,
    })
  })

  it('stops at a gap that a power loss left between segments', () => {
    const torn = { [FIRST]: [0, 1], [SECOND]: [5] }
    expect(seen(torn, false)).toEqual({ offsets: [0, 1], startOffset: 0, isIntact: true })
    expect(seen({ [FIRST]: [], [SECOND]: [5] }, false)).toMatchObject({ offsets: [] })
    expect(seen({ [FIRST]: [0, 4], [SECOND]: [5] }, false)).toMatchObject({ offsets: [0, 4, 5] })
  })

  it('reads past a gap that existed under a running broker, even after it stops', () => {
    const disk = diskWith({ [FIRST]: [0, 1], [SECOND]: [5] })
    const track = new ReplicaTracker(FOLDER, COMPACTED)
    expect(track.scan(disk, true).batches).toHaveLength(3)
    disk.open(`${FOLDER}/leader-epoch-checkpoint`, 'create')
    expect(track.scan(disk, false).batches).toHaveLength(3)
  })

  it('reads a deleted segment that a power loss restored', () => {
    const disk = diskWith({ [`${FIRST}.deleted`]: [0, 4], [SECOND]: [5] })
    const track = new ReplicaTracker(FOLDER, COMPACTED)
    expect(track.scan(disk, true)).toMatchObject({ startOffset: 5, batches: [{ baseOffset: 5 }] })
    disk.rename(`${FOLDER}/${FIRST}.deleted`, `${FOLDER}/${FIRST}`)
    const { startOffset, batches } = track.scan(disk, false)
    expect([startOffset, ...batches.map(({ baseOffset }) => baseOffset)]).toEqual([0, 0, 4, 5])
  })

  it.each([
    [true, { batches: [], startOffset: 0 }],
    [false, { startOffset: 5 }],
  ])('ignores a half-deleted log only if it is marked as deleted: %s', (isMarked, expected) => {
    const disk = diskWith({ [FIRST]: [0, 4], [SECOND]: [5] })
    disk.open(`${FOLDER}/partition.metadata`, 'create').writeSync([Buffer.from('version: 0')], 0)
    for (const { name } of disk.list(FOLDER)) disk.open(`${FOLDER}/${name}`, 'read-write').syncSync()
    for (const path of [FOLDER, '/data']) disk.syncDirectorySync(path)
    const track = new ReplicaTracker(FOLDER, { isSyncedOnly: true, isCompacted: true })
    expect(track.scan(disk, true).batches).toHaveLength(3)

    if (isMarked) markDeleted(disk, FOLDER, () => {})
    disk.remove(`${FOLDER}/${FIRST}`)
    disk.syncDirectorySync(FOLDER)
    expect(track.scan(disk, false)).toMatchObject(expected)
  })

  it('ignores files whose directory entry is not synced', () => {
    const disk = diskWith({ [FIRST]: [0, 4], [SECOND]: [5] })
    for (const name of [FIRST, SECOND]) disk.open(`${FOLDER}/${name}`, 'read-write').syncSync()
    const track = new ReplicaTracker(FOLDER, { isSyncedOnly: true, isCompacted: true })
    const offsets = (): number[] => track.scan(disk, true).batches.map(({ baseOffset }) => baseOffset)
    disk.syncDirectorySync(FOLDER)
    expect(offsets()).toEqual([])
    disk.syncDirectorySync('/data')
    expect(offsets()).toEqual([])
    // The topic id is not synced yet.
    const topicId = disk.open(`${FOLDER}/partition.metadata`, 'create')
    disk.syncDirectorySync(FOLDER)
    topicId.writeSync([Buffer.from('version: 0')], 0)
    expect(offsets()).toEqual([])
    topicId.syncSync()
    expect(offsets()).toEqual([0, 4, 5])
    const third = disk.open(`${FOLDER}/00000000000000000006.log`, 'create')
    third.writeSync([batchAt(6)], 0)
    third.syncSync()
    expect(offsets()).toEqual([0, 4, 5])
    disk.syncDirectorySync(FOLDER)
    expect(offsets()).toEqual([0, 4, 5, 6])
  })
})
