import fs, { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { createNodeDisk } from '../../../src/runtime/node/files/disk.ts'

let folder: string
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'sluice-removal-'))
})
afterEach(() => {
  vi.restoreAllMocks()
  rmSync(folder, { recursive: true, force: true })
})

const MIB = 1024 ** 2

function write(name: string, sizeBytes: number): string {
  const path = join(folder, name)
  fs.writeFileSync(path, Buffer.alloc(sizeBytes, 1))
  return path
}

/** The sizes of the unlinked files that this process holds open. */
function heldBytes(): number[] {
  return fs
    .readdirSync('/proc/self/fd')
    .map((descriptor) => fs.statSync(`/proc/self/fd/${descriptor}`, { throwIfNoEntry: false }))
    .filter((status) => status?.isFile() === true && status.nlink === 0)
    .map((status) => status?.size ?? 0)
}

it('unlinks at once and frees the space off the event loop', async () => {
  const disk = createNodeDisk()
  disk.makeDirectory(`${folder}/t-0/inside`)
  write('t-0/a.log', 2 * MIB)
  write('t-0/inside/b.log', 3 * MIB)
  write('t-0/a.index', 10)
  const before = heldBytes()
  disk.remove(write('c.log', MIB))
  disk.removeDirectory(`${folder}/t-0`)
  expect(fs.readdirSync(folder)).toEqual([])
  expect(heldBytes()).toEqual(expect.arrayContaining([...before, 10, 2 * MIB, 3 * MIB]))
  while (heldBytes().length > before.length) await nextTurn()
})

it('frees a file replaced by a rename off the event loop', async () => {
  const disk = createNodeDisk()
  const before = heldBytes()
  // Files are freed one at a time, so the next ones wait behind this one.
  disk.remove(write('b', 10))
  disk.rename(write('a.tmp', 20), write('a', 30))
  expect(fs.readdirSync(folder)).toEqual(['a'])
  expect(fs.statSync(join(folder, 'a')).size).toBe(20)
  expect(heldBytes()).toEqual(expect.arrayContaining([...before, 30]))
  while (heldBytes().length > before.length) await nextTurn()
})

it('removes a symbolic link, not its target', () => {
  const disk = createNodeDisk()
  disk.makeDirectory(`${folder}/kept`)
  write('kept/a.log', MIB)
  fs.symlinkSync(`${folder}/kept`, `${folder}/link`)
  disk.removeDirectory(`${folder}/link`)
  expect(fs.readdirSync(folder)).toEqual(['kept'])
  expect(fs.readdirSync(`${folder}/kept`)).toEqual(['a.log'])
})

it('removes a file when no descriptor is available', () => {
  const disk = createNodeDisk()
  disk.makeDirectory(`${folder}/t-0`)
  write('t-0/a.log', MIB)
  vi.spyOn(fs, 'openSync').mockImplementation(() => {
    throw Object.assign(new Error('too many open files'), { code: 'EMFILE' })
  })
  disk.removeDirectory(`${folder}/t-0`)
  expect(fs.readdirSync(folder)).toEqual([])
})
