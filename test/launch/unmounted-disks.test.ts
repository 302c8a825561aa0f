import { expect, it } from 'vitest'
import { unmountedDiskProblems } from '../../src/launch/unmounted-disks.ts'

const FSTAB = `# /dev/old /data/old ext4 defaults 0 2
/dev/sda1 / ext4 defaults 0 1
/dev/sda2 none swap sw 0 0
/dev/sdb1\t/data/ ext4 nofail 0 2
/dev/sdc1 /mnt/big\\040disk xfs defaults 0 2
/dev/sdd1 /linked xfs defaults 0 2
`
const LINKS = { '/linked': '/var/linked', '/var/lib/sluice': '/data/sluice' }

function problemsOf(directory: string, changes = {}): string[] {
  const files = { '/etc/fstab': FSTAB, '/proc/self/mounts': '/dev/sdd1 /var/linked xfs rw 0 0\n', ...changes }
  return unmountedDiskProblems([directory], {
    readFile: (path) => (files[path] ? Buffer.from(files[path]) : null),
    realPath: (path) => LINKS[path] ?? path,
  })
}

it.each([
  ['/data', '/data'],
  ['/data/sluice', '/data'],
  ['/var/lib/sluice', '/data'],
  ['/mnt/big disk/logs', '/mnt/big disk'],
])('refuses the empty %s while %s is not mounted', (directory, disk) => {
  expect(problemsOf(directory)).toEqual([expect.stringContaining(`and ${disk} is listed in /etc/fstab`)])
})

it.each([
  ['a mounted disk', '/data', { '/proc/self/mounts': '/dev/sdb1 /data ext4 rw 0 0\n' }],
  ['a disk that is mounted through a link', '/linked/sluice', {}],
  ['a directory with a similar name', '/database', {}],
  ['a directory that has data', '/data', { '/data/meta.properties': 'version=1' }],
  ['a host without the tables', '/data', { '/proc/self/mounts': null }],
])('accepts %s', (_case, directory, changes) => {
  expect(problemsOf(directory, changes)).toEqual([])
})
