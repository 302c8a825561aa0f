/** Who can read the files of a node, a Streams application and a backup. */
import { chmodSync, mkdirSync, readdirSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, it, vi } from 'vitest'
import { restrictAccess } from '../../../src/runtime/node/files/restrict-access.ts'
import { DirectoryStore } from '../../../src/runtime/node/objects/directory-store.ts'
import { createNodeClock } from '../../../src/runtime/node/timers/clock.ts'
import { openStateDirectory } from '../../../src/streams/node/state-directory.ts'
import { testDirectory } from '../../support/test-directory.ts'

afterEach(() => vi.restoreAllMocks())

const modeOf = (path: string) => (statSync(path).mode & 0o7777).toString(8)

function directoryWith(mode: string, path = join(testDirectory(), 'data')): string {
  mkdirSync(path)
  chmodSync(path, mode)
  return path
}

it.each([
  ['of an earlier release', '755', '700'],
  ["of the image's volume", '775', '770'],
  ['with fsGroup, which Kubernetes then need not change again', '2775', '2770'],
  ['that a group may read', '2750', '2750'],
  ['like /tmp', '1777', '1777'],
])('gives a directory %s, with the mode %s, the mode %s', (_, before, after) => {
  const directory = directoryWith(before)
  restrictAccess(directory)
  expect(modeOf(directory)).toBe(after)
})

it('changes nothing that belongs to another user', () => {
  const directory = directoryWith('2777')
  const foreign = directoryWith('755', join(directory, 'lost+found'))
  vi.spyOn(process, 'geteuid').mockReturnValue(process.geteuid() + 1)
  restrictAccess(directory)
  expect([directory, foreign].map(modeOf)).toEqual(['2777', '755'])
})

it("closes its own entries in another user's directory, and follows no link", () => {
  const directory = directoryWith('2777')
  const log = directoryWith('2775', join(directory, 'orders-0'))
  const file = join(directory, 'meta.properties')
  writeFileSync(file, '')
  chmodSync(file, '664')
  const elsewhere = directoryWith('755')
  symlinkSync(elsewhere, join(directory, 'link'))

  // Only root could give the directory away. The first call is the one for the directory itself.
  vi.spyOn(process, 'geteuid').mockReturnValueOnce(process.geteuid() + 1)
  restrictAccess(directory)
  expect([directory, log, file, elsewhere].map(modeOf)).toEqual(['2777', '2770', '660', '755'])
})

it('closes the existing state directory of a Streams application', async () => {
  const stateDir = directoryWith('755')
  const own = directoryWith('755', join(stateDir, 'app'))
  const state = await openStateDirectory(stateDir, 'app', () => {})
  state.close()
  expect([stateDir, own].map(modeOf)).toEqual(['755', '700'])
})

it.each([
  ['755', 0o077],
  ['2777', 0o007],
])('writes private objects to a directory with the mode %s', async (mode, closed) => {
  const root = directoryWith(mode)
  await new DirectoryStore(createNodeClock(), root).put('a/object', Buffer.from('secret'))
  expect(readdirSync(join(root, 'a'))).toEqual(['object'])
  expect(statSync(join(root, 'a/object')).mode & closed).toBe(0)
})
