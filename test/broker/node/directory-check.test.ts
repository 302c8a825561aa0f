/** What a node makes of its directories before it locks or writes anything. */
import { expect, it } from 'vitest'
import { loadConfig } from '../../../src/broker/config/load-config.ts'
import { checkDirectories } from '../../../src/broker/node/startup-checks/directory-check.ts'
import { MemoryDisk } from '../../../src/runtime/memory/memory-disk.ts'
import { replaceFileSync } from '../../../src/storage/atomic-file.ts'

const A = 'AAAAAAAAAAAAAAAAAAAAAQ'
const B = 'AAAAAAAAAAAAAAAAAAAAAg'
const SEGMENT = `${'0'.repeat(20)}.log`
const meta = (directoryId: string, more = '') =>
  `version=1\nnode.id=1\ncluster.id=c\ndirectory.id=${directoryId}\n${more}`
const bound = `sluice.history=h\nsluice.directory.ids=${A},${B}`
const first = { '/a/meta.properties': meta(A, bound), [`/a/__cluster_metadata-0/${SEGMENT}`]: 'x' }

function check(files: Record<string, string>, configs: Record<string, string> = {}) {
  const disk = new MemoryDisk({ later: () => {}, tracksDurability: false, wallMs: () => 0 })
  for (const [path, text] of Object.entries(files)) {
    disk.makeDirectory(path.slice(0, path.lastIndexOf('/')))
    replaceFileSync(disk, path, Buffer.from(text))
  }
  const loaded = loadConfig({
    files: [],
    environment: {},
    overrides: Object.entries({ 'log.dirs': '/a,/b', ...configs }),
  })
  return loaded.ok ? checkDirectories(disk, loaded.config) : expect.unreachable(loaded.problems.join())
}

it.each([
  ['an empty directory in place of a known one', first, '/b is empty'],
  ['logs without meta.properties', { [`/a/t-0/${SEGMENT}`]: 'x' }, '/a holds logs but no meta.properties'],
  ["a ZooKeeper broker's directory", { '/a/meta.properties': 'version=0\nbroker.id=1' }, 'not a KRaft file'],
  [
    'partitions without a metadata log',
    { '/a/meta.properties': meta(A), [`/a/t-0/${SEGMENT}`]: 'x' },
    'no metadata log',
  ],
  ['a copy of a directory', { ...first, '/b/meta.properties': meta(A, bound) }, 'the same directory.id'],
  [
    'a directory of another history',
    { ...first, '/b/meta.properties': meta(B, 'sluice.history=i') },
    'different clusters',
  ],
  [
    'two metadata logs',
    { ...first, '/b/meta.properties': meta(B, bound), [`/b/__cluster_metadata-0/${SEGMENT}`]: 'x' },
    'both metadata logs',
  ],
])('refuses %s', (_name, files, message) => {
  expect(() => check(files)).toThrow(message)
})

it('accepts a directory that was removed from log.dirs, and one that was added', () => {
  expect(check(first, { 'log.dirs': '/a' }).history?.id).toBe('h')
  expect(check({ ...first, '/b/meta.properties': meta(B, bound) }, { 'log.dirs': '/a,/b,/c' }).isBlank).toBe(
    false,
  )
})

it('accepts a directory that missed the recovery of its history', () => {
  expect(check({ ...first, '/b/meta.properties': meta(B, 'sluice.history=i,h,2,3') }).history?.id).toBe('i')
})

it('lets cluster.id replace the id of a directory only while it has no data', () => {
  expect(check({ '/a/meta.properties': meta(A) }, { 'cluster.id': B }).isBlank).toBe(true)
  expect(() => check(first, { 'log.dirs': '/a', 'cluster.id': B })).toThrow('belongs to cluster c')
})
