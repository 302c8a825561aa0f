import { expect, it } from 'vitest'
import { DiskError } from '../../../src/runtime/disk.ts'
import { MemoryDisk } from '../../../src/runtime/memory/memory-disk.ts'
import { replaceFileSync } from '../../../src/storage/atomic-file.ts'
import { catchDiskError } from '../../../src/storage/disk-errors.ts'
import { Volumes } from '../../../src/storage/volumes/volumes.ts'
import { TestClock } from '../support/world.ts'

const DIRECTORIES = ['/data', '/data/t-0', '/data/__cluster_metadata-0']
const VOTE = '/data/__cluster_metadata-0/quorum-state'

class InodeDisk extends MemoryDisk {
  inodesMax = 1_000
  isQuota = false

  get usedInodes(): number {
    return DIRECTORIES.flatMap((path) => this.list(path)).length
  }

  override open(...[path, mode]: Parameters<MemoryDisk['open']>) {
    if (this.status(path) === null) this.#need(1, path)
    return super.open(path, mode)
  }

  /** On tmpfs, the claim and its hard link take an inode each. */
  override lock(path: string) {
    this.#need(2, path)
    return super.lock(path)
  }

  override space() {
    return {
      totalBytes: 2e7,
      usableBytes: 1e7,
      lacksInodes: !this.isQuota && this.inodesMax - this.usedInodes < 64,
    }
  }

  #need(count: number, path: string): void {
    if (this.usedInodes + count > this.inodesMax)
      throw new DiskError(this.isQuota ? 'EDQUOT' : 'ENOSPC', path, 'no inodes')
  }
}

function withoutInodes() {
  const clock = new TestClock()
  const raw = new InodeDisk({
    later: (callback) => clock.schedule(0, callback),
    tracksDurability: false,
    wallMs: () => 0,
  })
  for (const path of DIRECTORIES) raw.makeDirectory(path)
  const world = { clock, disk: raw, random: { bytes: (size: number) => Buffer.alloc(size, 1) } }
  const settings = { reserveBytes: () => -1, stallTimeoutMs: () => 5_000, isInternalTopic: () => false }
  const open = () => new Volumes(['/data'], world, settings)
  const volumes = open()
  volumes.start()
  clock.advance(1_000)
  raw.inodesMax = raw.usedInodes
  return { clock, raw, volumes, open }
}

it('a restarted node gets its lock, and keeps its reserved bytes', () => {
  const { raw, volumes, open } = withoutInodes()
  volumes.stop()
  expect(open().disk.lock('/data')).not.toBeNull()
  expect(raw.status('/data/reserved-space')?.sizeBytes).toBe(1_000_000)
})

it.each([false, true])('partitions leave half of the inodes for the vote, under a quota: %s', (isQuota) => {
  const { raw, volumes } = withoutInodes()
  raw.isQuota = isQuota
  let created = 0
  while (catchDiskError(() => volumes.disk.open(`/data/t-0/${created}.log`, 'create')) === null) created++
  expect(created).toBe(16)
  replaceFileSync(volumes.disk, VOTE, Buffer.from('vote'))
  expect(raw.status(VOTE)?.sizeBytes).toBe(4)
})

it('takes back the inode of a replaced file', () => {
  const { clock, raw, volumes } = withoutInodes()
  for (let epoch = 1; epoch <= 100; epoch++) {
    replaceFileSync(volumes.disk, VOTE, Buffer.alloc(epoch))
    clock.advance(250)
    expect(raw.usedInodes).toBe(raw.inodesMax)
  }
})
