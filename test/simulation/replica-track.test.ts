import { describe, expect, it } from 'vitest'
import { setBaseOffset } from '../../src/protocol/records/batch.ts'
import { MemoryDisk } from '../../src/runtime/memory/memory-disk.ts'
import { ReplicaTrack } from '../../src/simulation/witness/replica-track.ts'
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
  const { batches, startOffset, isWhole } = new ReplicaTrack(FOLDER, COMPACTED).look(
    diskWith(files),
    isRunning,
  )
  return { offsets: batches.map(({ baseOffset }) => baseOffset), startOffset, isWhole }
}

const FIRST = '00000000000000000000.log'
const SECOND = '00000000000000000005.log'

describe('what lies on the disk of a replica', () => {
  it('is what its segments hold, one behind the other', () => {
    expect(seen({ [FIRST]: [0, 1], [SECOND]: [5] })).toEqual({
      offsets: [0, 1, 5],
      startOffset: 0,
      isWhole: true,
    })
    expect(seen({ [FIRST]: [0, 0] })).toMatchObject({ offsets: [0], isWhole: false })
    // Of another file: a write that went astray.
    expect(seen({ [SECOND]: [0] })).toMatchObject({ offsets: [], isWhole: false })
  })

  it('ends where an offset has rotted, which no checksum covers', () => {
    const plain = { ...COMPACTED, isCompacted: false }
    for (const offsets of [
      [0, 1, 3],
      [0, 1, 514],
      [0, 1, 2 ** 40 + 2],
      [0, 1, 2 ** 60 + 2],
    ]) {
      const { batches, isWhole } = new ReplicaTrack(FOLDER, plain).look(diskWith({ [FIRST]: offsets }), true)
      expect([batches.length, isWhole]).toEqual([2, false])
    }
    // No single bit makes 5 of 2: that is a gap.
    const gap = new ReplicaTrack(FOLDER, plain).look(diskWith({ [FIRST]: [0, 1, 5] }), true)
    expect([gap.batches.length, gap.isWhole]).toEqual([3, true])
    const behind = diskWith({ [FIRST]: [0, 1, 2, 3, 4], [SECOND]: [517] })
    expect(new ReplicaTrack(FOLDER, plain).look(behind, true)).toMatchObject({ isWhole: false })
  })

  it('is also what a compaction has written that a crash kept from taking its place', () => {
    expect(seen({ [`${FIRST}.swap`]: [3], [SECOND]: [] })).toEqual({
      offsets: [3],
      startOffset: 0,
      isWhole: true,
    })
    expect(seen({ [`${FIRST}.swap`]: [3], [FIRST]: [0, 3] })).toMatchObject({ offsets: [0, 3] })
    expect(seen({ [`${FIRST}.cleaned`]: [3], [SECOND]: [5] })).toMatchObject({
      offsets: [5],
      startOffset: 5,
    })
  })

  it('ends where a power cut has taken records between two segments', () => {
    const torn = { [FIRST]: [0, 1], [SECOND]: [5] }
    expect(seen(torn, false)).toEqual({ offsets: [0, 1], startOffset: 0, isWhole: true })
    expect(seen({ [FIRST]: [], [SECOND]: [5] }, false)).toMatchObject({ offsets: [] })
    expect(seen({ [FIRST]: [0, 4], [SECOND]: [5] }, false)).toMatchObject({ offsets: [0, 4, 5] })
  })

  it('goes on behind a gap with which its broker ran, also when that is gone', () => {
    const disk = diskWith({ [FIRST]: [0, 1], [SECOND]: [5] })
    const track = new ReplicaTrack(FOLDER, COMPACTED)
    expect(track.look(disk, true).batches).toHaveLength(3)
    disk.open(`${FOLDER}/leader-epoch-checkpoint`, 'create')
    expect(track.look(disk, false).batches).toHaveLength(3)
  })

  it('is also a deleted segment that a power cut has brought back', () => {
    const disk = diskWith({ [`${FIRST}.deleted`]: [0, 4], [SECOND]: [5] })
    const track = new ReplicaTrack(FOLDER, COMPACTED)
    expect(track.look(disk, true)).toMatchObject({ startOffset: 5, batches: [{ baseOffset: 5 }] })
    disk.rename(`${FOLDER}/${FIRST}.deleted`, `${FOLDER}/${FIRST}`)
    const { startOffset, batches } = track.look(disk, false)
    expect([startOffset, ...batches.map(({ baseOffset }) => baseOffset)]).toEqual([0, 0, 4, 5])
  })

  it('is not yet what lies under a name that a power cut may take', () => {
    const disk = diskWith({ [FIRST]: [0, 4], [SECOND]: [5] })
    for (const name of [FIRST, SECOND]) disk.open(`${FOLDER}/${name}`, 'read-write').syncSync()
    const track = new ReplicaTrack(FOLDER, { isSyncedOnly: true, isCompacted: true })
    const offsets = (): number[] => track.look(disk, true).batches.map(({ baseOffset }) => baseOffset)
    disk.syncDirectorySync(FOLDER)
    expect(offsets()).toEqual([])
    disk.syncDirectorySync('/data')
    expect(offsets()).toEqual([])
    // Nobody knows yet of which topic it is.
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
